package metrics

import (
	"bytes"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/snapshot"
)

// sample is a node with two peers of two rails each.
func sample() snapshot.Node {
	times := snapshot.Times{Buckets: make([]uint64, 24), Sum: 3 * time.Millisecond}
	times.Buckets[10], times.Buckets[23] = 3, 1
	n := snapshot.Node{Totals: snapshot.Totals{MessagesSent: 7, BytesIn: 9, Completed: 4, Puts: times, Gets: times, Messages: times},
		Regions: snapshot.Regions{Live: 2, Limit: 10}}
	n.Totals.MessageCopyBytes = 5
	for _, peer := range []string{"a:1", "b:1"} {
		e := snapshot.Endpoint{Peer: peer, Window: 100, UnderWay: 30, Full: 1, Open: 2, IndependentPaths: 1}
		for i, state := range []rail.State{rail.Up, rail.Down} {
			e.Rails = append(e.Rails, snapshot.Rail{ID: uint32(i), Local: "card", Remote: "its", State: state, BytesOut: 1000, RoundTrip: 1500})
		}
		n.Endpoints = append(n.Endpoints, e)
	}
	n.Memory = snapshot.Memory{Limit: 1000, Messages: 300, Actors: []snapshot.Holder{{Name: "writer", Bytes: 300}}}
	n.Actors = snapshot.Actors{Lost: map[snapshot.LossCause]uint64{snapshot.LostNoCredit: 2},
		Backlogs: []snapshot.Backlog{{Actor: "writer", Age: time.Minute, Senders: []snapshot.Sender{{Peer: "a:1", Messages: 3}}}}}
	n.Endpoints[0].Calls.Times = times
	n.TLS.Certificates = []snapshot.Certificate{{Use: "node", NotAfter: time.Unix(1e9, 0), Status: snapshot.CertificateValid}}
	n.RDMA.Copied.NoWindow, n.RDMA.KeysRefused.Unsupported = 4096, 3
	n.Cluster = snapshot.Cluster{Members: 4, Quorum: 3, HasQuorum: true, Failed: 5, Left: 6, QuorumLosses: 7, Spare: 2}
	n.Voters, n.MissingVoters = []string{"a:1", "b:1"}, []string{"b:1"}
	n.Grains = []snapshot.GrainKind{ // both have the same label
		{Kind: "<b>\"\n\x1b\xff", Running: 1, Activations: 2, FailedStarts: 3},
		{Kind: "<b>\"\n\x1b\xfe", Running: 10, Activations: 20, FailedStarts: 30},
	}
	n.Topics = snapshot.Topics{Running: 2, Subscribers: 30, Lag: 400, Gaps: 5}
	n.Store = snapshot.Store{InUse: true, Failing: 3}
	n.Outcomes = []snapshot.Outcomes{{Kind: "\xff", Errors: 2, Unknown: 1}, {Kind: "\xfe", Errors: 20}}
	n.NICs = []snapshot.NIC{{Name: "eth0", Address: "v4"}, {Name: "eth0", Address: "v6"}}
	return n
}

func TestANodeAsMetrics(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	require.NoError(t, registry.Register(Collector(sample)))
	families, err := registry.Gather()
	require.NoError(t, err)
	assert.Len(t, families, len(described), "what is described is there")
	get := func(name, value string) float64 {
		list := gathered(t, registry, name, value)
		require.NotEmpty(t, list, name)
		return list[0].GetGauge().GetValue() + list[0].GetCounter().GetValue()
	}
	assert.InDelta(t, 4, get("railyard_cluster_members", ""), 0)
	assert.InDelta(t, 1, get("railyard_cluster_has_quorum", ""), 0)
	assert.InDelta(t, 5, get("railyard_cluster_removals_total", "failed"), 0)
	assert.InDelta(t, 6, get("railyard_cluster_removals_total", "left"), 0)
	assert.InDelta(t, 7, get("railyard_cluster_quorum_losses_total", ""), 0)
	assert.InDelta(t, 2, get("railyard_cluster_spare_failures", ""), 0)
	assert.InDelta(t, 1, get("railyard_cluster_voter_up", "a:1"), 0)
	assert.Zero(t, get("railyard_cluster_voter_up", "b:1"))
	const kind = "<b>\"\n\x1b?"
	assert.InDelta(t, 11, get("railyard_grains", kind), 0)
	assert.InDelta(t, 22, get("railyard_grain_activations_total", kind), 0)
	assert.InDelta(t, 33, get("railyard_grain_failed_starts_total", kind), 0)
	assert.InDelta(t, 2, get("railyard_topics", ""), 0)
	assert.InDelta(t, 30, get("railyard_topic_subscribers", ""), 0)
	assert.InDelta(t, 400, get("railyard_topic_lag_messages", ""), 0)
	assert.InDelta(t, 5, get("railyard_topic_gaps_total", ""), 0)
	assert.InDelta(t, 22, get("railyard_call_outcomes_total", "error"), 0)
	assert.InDelta(t, 1, get("railyard_call_outcomes_total", "unknown"), 0)
	assert.InDelta(t, 5, get("railyard_message_copy_bytes_total", ""), 0)
	assert.InDelta(t, 7, get("railyard_messages_total", "out"), 0)
	assert.InDelta(t, 9, get("railyard_bytes_total", "in"), 0)
	assert.InDelta(t, 2, get("railyard_rails", "up"), 0)
	assert.InDelta(t, 1, get("railyard_rail_up", "0"), 0)
	assert.InDelta(t, 0, get("railyard_rail_up", "1"), 0)
	assert.InDelta(t, 0.0015, get("railyard_rail_round_trip_seconds", ""), 1e-12)
	assert.InDelta(t, 1, get("railyard_independent_paths", "a:1"), 0)
	assert.InDelta(t, 4096, get("railyard_rdma_copied_bytes_total", "no_window"), 0)
	assert.InDelta(t, 3, get("railyard_rdma_keys_refused_total", "unsupported"), 0)
	puts := gathered(t, registry, "railyard_put_seconds", "")[0].GetHistogram()
	assert.EqualValues(t, 4, puts.GetSampleCount())
	assert.InDelta(t, 0.003, puts.GetSampleSum(), 1e-12)
	last := puts.GetBucket()[len(puts.GetBucket())-1]
	assert.EqualValues(t, 3, last.GetCumulativeCount(), "what took longest is under no limit")
}

// Prometheus's own parser and linter have nothing to say.
func TestMetricsAreConventional(t *testing.T) {
	registry := prometheus.NewRegistry()
	require.NoError(t, registry.Register(Collector(sample)))
	events := rail.NewEvents()
	w, err := Watch(events, registry)
	require.NoError(t, err)
	events.Close()
	w.Close()
	for _, c := range w.all() { // they outlive the watch in this registry
		require.NoError(t, registry.Register(c))
	}
	w.take(rail.Event{Kind: rail.RailRetired, Peer: "a:1", Local: "card"})
	w.take(rail.Event{Kind: rail.RailRejoined, Peer: "a:1", Local: "card"})
	families, err := registry.Gather()
	require.NoError(t, err)
	var text bytes.Buffer
	for _, f := range families {
		_, err := expfmt.MetricFamilyToText(&text, f)
		require.NoError(t, err)
	}
	problems, err := promlint.New(bytes.NewReader(text.Bytes())).Lint()
	require.NoError(t, err)
	assert.Empty(t, problems)
}
