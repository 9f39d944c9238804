package peerclock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = Time(time.Millisecond)

func TestDelayIsTheWaitWhateverTheOffset(t *testing.T) {
	for _, ahead := range []Time{0, 3_600_000 * ms, -3_600_000 * ms} {
		var o Offset
		now := 1e9 * ms
		delay, _ := o.Delay(now+ahead-ms, now)
		require.Zero(t, delay, "the first sample")
		now += 10_000 * ms
		delay, check := o.Delay(now+ahead-9000*ms, now)
		require.Equal(t, 8998*time.Millisecond, delay, "the wait, less the transit time and the allowance for drift")
		require.True(t, check)
		_, check = o.Delay(now+ahead-9000*ms, now+ms)
		require.False(t, check, "a second check at once")
	}
}

func TestDriftNeverShortensADeadline(t *testing.T) {
	for _, drift := range []Time{-100, 100} { // parts in a million
		var o Offset
		for elapsed := Time(0); elapsed < 1e8*ms; elapsed += 1e6 * ms {
			delay, _ := o.Delay(1+elapsed+elapsed/1e6*drift, 1+elapsed)
			require.Zero(t, delay)
		}
	}
}

func TestMeasuredTellsAPausedClockFromASlowAnswer(t *testing.T) {
	var o Offset
	o.Delay(1000*ms, 1000*ms)
	o.Measured(2000*ms, 2001*ms, 5000*ms) // the answer has waited
	delay, _ := o.Delay(2000*ms, 5000*ms)
	require.Greater(t, delay, 2900*time.Millisecond)

	o.Measured(9000*ms, 6001*ms, 9002*ms) // the peer has lost three seconds
	delay, _ = o.Delay(7000*ms, 10_001*ms)
	require.Zero(t, delay)
}

func TestConfirmedDelaysAreNotCheckedAgain(t *testing.T) {
	var o Offset
	now := 1000 * ms
	o.Delay(now, now)
	checksOf := func(requests int, delay Time) (checks int) {
		for range requests {
			now += 1000 * ms
			if _, check := o.Delay(now-delay, now); check {
				checks++
				o.Measured(now, now+ms, now+delay)
			}
		}
		return checks
	}
	require.Equal(t, 1, checksOf(20, 300*ms))
	require.Equal(t, 1, checksOf(1, 900*ms), "a longer delay may be a clock that has stood still")
	require.Equal(t, 2, checksOf(60, 300*ms), "the trust expires")
	require.Zero(t, checksOf(1, 0))
	require.Equal(t, 1, checksOf(1, 300*ms), "a prompt message ends the trust")
}
