package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestALostPeerKeepsItsName(t *testing.T) {
	virtual(t, "killed", func(t *testing.T) {
		p := newPair(t, named)
		serve(t, p.Node(1), "service", 0)
		service := p.Node(1).PID("service")
		require.NoError(t, callers["call"](p.Node(0), service, []byte{1}, time.Second))
		assert.Empty(t, p.Node(0).Snapshot().PastNames)
		p.Kill(1)
		require.Error(t, callers["call"](p.Node(0), service, []byte{1}, 10*time.Minute))
		time.Sleep(time.Minute)
		assert.Equal(t, map[string]string{service.Address: "node-1"}, p.Node(0).Snapshot().PastNames)
		assert.Equal(t, "Lost without a goodbye in the last hour: node-1.", state(p.Node(0)))
	})
}
