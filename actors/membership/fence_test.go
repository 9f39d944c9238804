package membership_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

func TestAStuckGrainStaysAwayForSevenSecondsAfterTheDeadlineOfItsNode(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, limit := range []time.Duration{5 * time.Second, 15 * time.Second, 25 * time.Second, time.Minute} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			withService(t, func(s *service) {
				s.stuckFor = limit + 6500*time.Millisecond
				identity := s.grainsOf(leaver, 1)[0]
				s.Node(client).System.Root.Send(s.clusters[client].Get(identity, "cart"), []byte("hang"))
				time.Sleep(10 * time.Millisecond)
				took, err := s.shutdown(leaver, limit)
				require.ErrorContains(s.t, err, "grains that have not stopped: 1")
				time.Sleep(limit - took)
				began := time.Now()
				require.NoError(s.t, s.ask(client, identity, "read"))
				require.Less(s.t, time.Since(began), 9*time.Second)
			})
		})
	}
}
