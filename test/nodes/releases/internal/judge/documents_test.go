package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/test/nodes/releases/internal/program"
)

func TestWorkerGetsWhatHadReachedItsHost(t *testing.T) {
	for leaving, want := range map[time.Duration][]Fault{2*sec + ms: nil, 2*sec + 100*ms: {Vanishes}} {
		s := newSample()
		s.Program.Nodes[0].Fate = program.ShutsDown
		s.Targets[0].Spawned = true
		s.History.Nodes[0].Leaving, s.History.Nodes[0].Gone = leaving, 3*sec
		require.Empty(t, s.faultsOf((*run).checkDocuments))
		s.second().Started, s.second().Done = 0, 0
		require.Equal(t, want, s.faultsOf((*run).checkDocuments), leaving)
		s.second().Failed = 3 * sec
		require.Empty(t, s.faultsOf((*run).checkDocuments), "its sender is told")
	}
}

func TestSendWaitsOnlyForCreditOrTheNetwork(t *testing.T) {
	for name, c := range map[string]struct {
		size, rate int
		want       []Fault
	}{
		"for a decoder":   {20 * program.MiB, 1e9, []Fault{Stalls}},
		"for the network": {20 * program.MiB, 1e6, nil},
		"for credit":      {50 * program.MiB, 1e9, nil},
	} {
		s := newSample()
		s.Program.Nodes[1].Rate = c.rate
		s.second().Size = c.size
		deliver(s.second(), 5*sec)
		s.add(3 * sec).Returned = 3*sec + 20*ms
		require.Equal(t, c.want, s.faultsOf((*run).checkDocuments), name)
	}
}

func TestNotificationFollowsItsManifest(t *testing.T) {
	for notified, want := range map[time.Duration][]Fault{sec + ms: {Overtakes}, sec + 3*ms: nil} {
		s := newSample()
		put := s.second()
		put.Op, put.Parent, put.Read = program.Put, 0, notified
		require.Equal(t, want, s.faultsOf((*run).checkDocuments), notified)
	}
}
