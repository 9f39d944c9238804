package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/snapshot"
)

func TestTheFailoversOfAnOutageEndAlsoForANICThatIsDrainedMeanwhile(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t, actorstest.Rails(2))
		serve(t, p.Node(1), "service", 0)
		var log snapshot.Log
		go log.Follow(p.Node(0).Events().Subscribe(t.Context()))
		ongoing := func() (count int) {
			s := p.Node(0).Snapshot()
			log.Fill(&s)
			require.Len(t, s.Failovers, 2)
			for _, f := range s.Failovers {
				if f.OutageMs == nil {
					count++
				}
			}
			return count
		}
		time.Sleep(settle)
		p.Partition(1)
		require.Error(t, callers["call"](p.Node(0), p.Node(1).PID("service"), []byte{1}, 3*time.Second))
		assert.Equal(t, 2, ongoing())
		require.NoError(t, p.Node(0).ForceDrain(t.Context(), p.Address(0, 1)))
		p.Heal()
		time.Sleep(10 * time.Second)
		assert.Zero(t, ongoing())
	})
}
