package request

import (
	"testing"

	"github.com/stretchr/testify/require"
)

type uncounted struct{}

func (uncounted) CountRefusal() {}

func TestRequeueRestartsOnlyALimitedWait(t *testing.T) {
	r := new(run)
	r.Init(ForeignCall, r)
	r.Requeue(1)
	require.False(t, r.Shed(2, uncounted{}), "as a notification, it may wait for as long as it takes")
	r.Queue(1)
	r.Requeue(3)
	require.False(t, r.Shed(2, uncounted{}))
	require.True(t, r.Shed(4, uncounted{}))
}
