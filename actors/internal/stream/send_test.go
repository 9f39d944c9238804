package stream

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
)

// stalledRails takes every frame, and never catches up.
type stalledRails struct{ peer }

func (stalledRails) Send(*outbound.Message) (<-chan struct{}, error) { return make(chan struct{}), nil }

func TestThePauseEndsWithTheWriteDeadline(t *testing.T) {
	for _, timeout := range []time.Duration{time.Millisecond, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := &stream{peer: stalledRails{}, writeBy: newDeadline()}
			began := time.Now()
			s.writeBy.set(began.Add(timeout))
			require.NoError(t, s.send(&frame{kind: frameData, body: make([]byte, maxData)}))
			require.Equal(t, min(timeout, outbound.MaxPause), time.Since(began))
		})
	}
}
