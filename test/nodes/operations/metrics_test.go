package operations

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/metrics"
	"railyard/rma"
)

// exporter is the metrics of node 0.
type exporter struct{ *prometheus.Registry }

func newExporter(t *testing.T) (exporter, actorstest.Option) {
	x := exporter{prometheus.NewRegistry()}
	return x, actorstest.Setup(func(n *actorstest.Node) {
		if n.Index == 0 {
			x.MustRegister(metrics.Collector(n.Snapshot))
			watcher, err := metrics.Watch(n.Events(), x)
			require.NoError(t, err)
			t.Cleanup(watcher.Close)
		}
	})
}

// scrape returns the value of each series.
func (x exporter) scrape() map[string]float64 {
	page := httptest.NewRecorder()
	promhttp.HandlerFor(x, promhttp.HandlerOpts{ErrorHandling: promhttp.PanicOnError}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/", nil))
	values := make(map[string]float64)
	for line := range strings.Lines(page.Body.String()) {
		if i := strings.LastIndexByte(line, ' '); line[0] != '#' {
			values[line[:i]], _ = strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
		}
	}
	return values
}

// sum adds the series of a metric whose labels contain some text. The selector is "NAME" or "NAME TEXT", without "railyard_".
func (x exporter) sum(t *testing.T, selector string) (sum float64) {
	name, text, _ := strings.Cut(selector, " ")
	found := false
	for series, value := range x.scrape() {
		if metric, labels, _ := strings.Cut(series, "{"); metric == "railyard_"+name && strings.Contains(labels, text) {
			sum, found = sum+value, true
		}
	}
	assert.True(t, found, "there is no series %s", selector)
	return sum
}

func (x exporter) equal(t *testing.T, want map[string]float64) {
	t.Helper()
	for selector, value := range want {
		assert.Equal(t, value, x.sum(t, selector), selector)
	}
}

func (x exporter) positive(t *testing.T, selectors ...string) {
	t.Helper()
	for _, selector := range selectors {
		assert.Positive(t, x.sum(t, selector), selector)
	}
}

func smallWindow(_ int, c *actors.Config) { c.MaxMessage, c.Window = 64<<10, 256<<10 }

// overload sends to an actor of node 1 that takes 20 ms per message.
func (p *pair) overload(d time.Duration) {
	slow := p.Node(1).PID(p.Node(1).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok && p.t.Context().Err() == nil {
			time.Sleep(20 * time.Millisecond)
		}
	})).Id)
	for end, message := time.Now().Add(d), make([]byte, 16<<10); time.Now().Before(end); {
		p.Node(0).System.Root.Send(slow, message)
	}
}

func TestMetricsFollowTheWork(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		x, export := newExporter(t)
		p := newPair(t, export, actorstest.Configure(smallWindow), on(0, func(c *actors.Config) { c.MaxRegions = 7 }))
		stop := p.load()
		p.progresses()
		x.positive(t, "operations_open")
		stop()
		rounds := float64(p.rounds[0].Load())
		x.equal(t, map[string]float64{"put_seconds_count": rounds, "get_seconds_count": rounds, "operations_total completed": 2 * rounds,
			"operations_open": 0, "regions": 1, "regions_limit": 7, "endpoints": 1, "window_bytes": 256 << 10, "window_full_total": 0})
		x.positive(t, "messages_total out", `messages_total "in"`, "bytes_total out", `bytes_total "in"`, "rail_bytes_total out",
			`rail_bytes_total "in"`, "message_seconds_sum", "rail_round_trip_seconds", "build_info", "start_time_seconds")
		assert.InEpsilon(t, 2*linkRate, x.sum(t, "rail_rate_bytes_per_second"), 0.5, "with bulk both ways")

		key := p.region(1)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
		defer cancel()
		time.AfterFunc(time.Millisecond, func() { x.positive(t, "rail_in_flight_bytes") })
		require.Error(t, p.peers[0].Put(ctx, key, 0, make([]byte, putSize)))
		region, err := p.Node(1).Register(make([]byte, putSize), rma.RemoteWrite)
		require.NoError(t, err)
		require.NoError(t, region.Revoke())
		require.ErrorIs(t, p.peers[0].Put(t.Context(), region.Key(), 0, make([]byte, putSize)), rma.ErrRevoked)
		x.equal(t, map[string]float64{"operations_total canceled": 1, "operations_total refused": 1, "operations_total completed": 2 * rounds})

		for range 40 {
			require.NoError(t, p.peers[0].Put(t.Context(), key, 0, make([]byte, putSize)))
		}
		assert.InEpsilon(t, 2*linkRate, x.sum(t, "rail_rate_bytes_per_second"), 0.25)

		p.overload(time.Second)
		x.positive(t, "window_full_total", "window_used_bytes")
		time.Sleep(time.Second)
	})
}

func TestMetricsFollowAFailover(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		x, export := newExporter(t)
		p := newPair(t, export)
		time.Sleep(time.Second)
		x.equal(t, map[string]float64{"failover_gap_seconds_count": 0, "rerouted_bytes_total": 0, "failover_stage_seconds_count": 0,
			"events_total RailDown": 0, "rail_up": 2, "peer_up": 1, "independent_paths": 2, "rail_weight": 2, "nic_drained": 0})
		time.AfterFunc(3*time.Millisecond, func() { p.Cut(0, 1) })
		require.NoError(t, p.peers[0].Put(t.Context(), p.region(1), 0, make([]byte, putSize)))
		time.Sleep(settle)
		x.equal(t, map[string]float64{"failover_gap_seconds_count": 1, "events_total RailDown": 1, "rail_up": 1, "rails down": 1,
			"independent_paths": 1, "rail_weight": 1, "rail_restarts_total": 1})
		x.positive(t, "rerouted_bytes_total")
		assert.Less(t, x.sum(t, "failover_gap_seconds_sum"), 0.2, "the idle time before the put is no gap")
		p.Heal()
		time.Sleep(settle)
		x.positive(t, "failover_stage_seconds_sum outage", "failover_stage_seconds_sum probation", "failover_stage_seconds_count settling")
		require.NoError(t, p.Node(0).Drain(t.Context(), p.Address(0, 1)))
		x.equal(t, map[string]float64{"nic_drained": 1, "rail_up": 1, "independent_paths": 1})

		p.Kill(1)
		time.Sleep(time.Minute)
		x.equal(t, map[string]float64{"peer_up": 0, "endpoints": 0})
		time.Sleep(time.Hour)
		require.Empty(t, p.Node(0).Snapshot().LostPeers)
	})
}
