package stream

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnOccasionalWriterPassesBusyOnes(t *testing.T) {
	var order turn
	var holder, busy, occasional place
	require.True(t, order.request(&holder))
	order.charge(&busy, maxBurst)
	require.False(t, order.request(&busy))
	// It may pass until it has sent as much.
	for range 4 {
		require.False(t, order.request(&occasional))
		order.release()
		require.Len(t, occasional.granted, 1)
		<-occasional.granted
		order.charge(&occasional, maxBurst/4)
	}
	require.False(t, order.request(&occasional))
	order.release()
	require.Len(t, busy.granted, 1)
}

func TestAWriterThatGivesUpPassesItsTurnOn(t *testing.T) {
	var order turn
	var places [4]place
	for i := range places {
		order.request(&places[i])
	}
	order.release()
	order.withdraw(&places[2])
	order.withdraw(&places[1]) // too late: it has the turn
	require.Empty(t, places[1].granted)
	require.Len(t, places[3].granted, 1)
	order.release()
	require.True(t, order.request(&places[1]))
}

func TestABurstFollowsTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var order turn
		require.Zero(t, order.nextBurst())
		for rate, burst := range map[int]int{1e6: 1e3, 500e6: 500e3, 2e9: maxBurst} {
			order.charge(new(place), rate)
			time.Sleep(time.Second) // virtual
			require.Equal(t, burst, order.nextBurst())
		}
	})
}
