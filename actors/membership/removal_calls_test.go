package membership_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/actors/grain"
)

// askSurvivors calls a grain from node 0 without a deadline, and expects node 0 or 1 to answer.
func (s *site) askSurvivors(identity string) {
	home, err := grain.Ask[[]byte](s.t.Context(), s.Node(0).Node, s.clusters[0], identity, "cart", []byte("where"))
	assert.NoError(s.t, err)
	assert.Contains(s.t, []string{s.Node(0).Address(), s.Node(1).Address()}, string(home))
}

// A member without a quorum expects no removal, and so keeps to RequestTimeoutTime.
func TestCallWithoutADeadlineOutlastsTheRemovalOfItsOwner(t *testing.T) {
	onSite(t, nil, func(s *site) {
		s.Partition(2)
		time.Sleep(300 * time.Millisecond) // virtual; a call that begins this early has used up its 5 s before the removal
		began := time.Now()
		var calls sync.WaitGroup
		for id := range grains {
			identity := fmt.Sprint(id*7919, "-cart")
			calls.Go(func() { s.askSurvivors(identity) })
			calls.Go(func() {
				_, _ = grain.Ask[[]byte](s.t.Context(), s.Node(2).Node, s.clusters[2], identity, "cart", []byte("where"))
				assert.Less(s.t, time.Since(began), 6*time.Second)
			})
		}
		calls.Wait()
	})
}

// The heir of a grain removes its owner a second after the caller has. A call's first 5 s may end at any moment in between.
func TestCallWithoutADeadlineOutlastsALaterRemovalAtTheHeir(t *testing.T) {
	onSite(t, nil, func(s *site) {
		s.Separate(0, 2)
		time.Sleep(time.Second) // virtual; node 1 still hears node 2, and so removes it that much later
		s.Partition(2)
		var calls sync.WaitGroup
		for range 30 {
			for id := range grains {
				identity := fmt.Sprint(id*7919, "-cart")
				calls.Go(func() { s.askSurvivors(identity) })
			}
			time.Sleep(100 * time.Millisecond) // virtual; it spreads the calls over the time between the two removals
		}
		calls.Wait()
	})
}

func TestEarlierSilenceDoesNotProlongACall(t *testing.T) {
	onSite(t, nil, func(s *site) {
		s.Partition(2)
		time.Sleep(10 * time.Second) // virtual; the member is removed meanwhile
		began := time.Now()
		_, err := grain.Ask[[]byte](s.t.Context(), s.Node(0).Node, s.clusters[0], "any", "unknown", []byte("where"))
		assert.ErrorContains(s.t, err, "no member has this kind")
		assert.Less(s.t, time.Since(began), 6*time.Second)
	})
}
