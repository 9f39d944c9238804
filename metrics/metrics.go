package metrics

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"railyard/rail"
	"railyard/wire"
)

// ErrRegister means that the registry rejected the metrics, usually because it has another node's. Use separate registries, or
// prometheus.WrapRegistererWith.
var ErrRegister = errors.New("metrics: cannot register (use a separate registry or labels for each node)")

// buckets are in seconds: from what no user notices to what everybody does.
var buckets = []float64{0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.15, 0.2, 0.35, 0.5, 1, 2.5, 5, 10, 30, 60, 300}

// The stages of a failover.
const (
	suspicion = "suspicion"
	settling  = "settling"
	outage    = "outage"
	probation = "probation"
)

// Watcher keeps the metrics of one node.
type Watcher struct {
	registry prometheus.Registerer
	gap      *prometheus.HistogramVec
	stall    *prometheus.HistogramVec
	stages   *prometheus.HistogramVec
	rerouted *prometheus.CounterVec
	kinds    *prometheus.CounterVec
	missed   prometheus.Counter

	rails   map[railName]*moments // Owner: the watcher's goroutine
	stop    context.CancelFunc
	running sync.WaitGroup
}

// railName tells one rail of the node from all others.
type railName struct {
	peer string
	rail wire.RailID
}

// moments are those of a rail that a later event is measured from; zero: did not happen, or is over.
type moments struct {
	suspected, lost, rejoined time.Time
	generation                wire.Generation // of lost
	// settled is when others took over what a generation had whose loss has not been told yet: endpoint and rail tell of their halves by
	// themselves, and either may be first.
	settled   time.Time
	settledOf wire.Generation
	latest    time.Time // of any event
}

// longestStage is when a rail without events is forgotten. Its last event may have come after its endpoint's EndpointDown.
const longestStage = 5 * time.Minute

// Watch keeps metrics of a node's events until Close, or until the node ends. The error wraps ErrRegister.
func Watch(events *rail.Events, registry prometheus.Registerer) (*Watcher, error) {
	w := &Watcher{
		registry: registry, rails: map[railName]*moments{},
		gap: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "railyard_failover_gap_seconds", Buckets: buckets,
			Help: "Time from the last byte on a failed rail until it was retired, in seconds."}, []string{"local"}),
		stall: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "railyard_failover_stall_seconds", Buckets: buckets,
			Help: "Time for which traffic waited because one rail or all had failed, in seconds."}, []string{"local"}),
		stages: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "railyard_failover_stage_seconds", Buckets: buckets,
			Help: "Duration of each failover stage, in seconds."}, []string{"local", "stage"}),
		rerouted: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "railyard_rerouted_bytes_total",
			Help: "Bytes retransmitted on other rails after a failure."}, []string{"local"}),
		kinds: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "railyard_events_total",
			Help: "Rail, NIC and endpoint events, by kind."}, []string{"kind"}),
		missed: prometheus.NewCounter(prometheus.CounterOpts{Name: "railyard_events_missed_total",
			Help: "Events dropped because the metrics watcher fell behind."}),
	}
	for i, c := range w.all() {
		if err := registry.Register(c); err != nil {
			for _, done := range w.all()[:i] {
				registry.Unregister(done)
			}
			return nil, fmt.Errorf("%w: %w", ErrRegister, err)
		}
	}
	for kind := rail.RailUp; !strings.HasPrefix(kind.String(), "EventKind("); kind++ {
		w.kinds.WithLabelValues(kind.String())
	}
	var ctx context.Context
	ctx, w.stop = context.WithCancel(context.Background())
	subscription := events.Subscribe(ctx)
	w.running.Go(func() {
		for e := range subscription {
			w.take(e)
		}
	})
	return w, nil
}

// Expect creates the failover series of local addresses at zero, since rate() cannot see the first sample of a series. The watcher
// does this for each rail that comes up; call it with snapshot.Node.Listening if rails may have come up before Watch.
func (w *Watcher) Expect(locals ...string) {
	for _, local := range locals {
		w.gap.WithLabelValues(local)
		w.stall.WithLabelValues(local)
		w.rerouted.WithLabelValues(local)
		for _, stage := range []string{suspicion, settling, outage, probation} {
			w.stages.WithLabelValues(local, stage)
		}
	}
}

func (w *Watcher) all() []prometheus.Collector {
	return []prometheus.Collector{w.gap, w.stall, w.stages, w.rerouted, w.kinds, w.missed}
}

// Close stops the watcher and unregisters its metrics.
func (w *Watcher) Close() {
	w.stop()
	w.running.Wait()
	for _, c := range w.all() {
		w.registry.Unregister(c)
	}
}

// take counts one event.
func (w *Watcher) take(e rail.Event) {
	w.kinds.WithLabelValues(e.Kind.String()).Inc()
	if e.Missed > 0 { // among what was missed may be the end of a stage, or of a peer
		w.missed.Add(float64(e.Missed))
		clear(w.rails)
	}
	if e.Kind == rail.EndpointDown {
		for name, m := range w.rails {
			if name.peer == e.Peer || e.At.Sub(m.latest) > longestStage {
				delete(w.rails, name)
			}
		}
		return
	}
	m := w.moments(e)
	if m == nil {
		return
	}
	m.latest = e.At
	switch e.Kind {
	case rail.RailSuspect:
		m.suspected = e.At
	case rail.RailTrusted:
		m.suspected = time.Time{}
		if e.Stall > 0 {
			w.stall.WithLabelValues(e.Local).Observe(e.Stall.Seconds())
		}
	case rail.RailDown:
		w.stage(e, suspicion, &m.suspected)
		m.lost, m.generation, m.rejoined = e.At, e.Generation, time.Time{}
		if !m.settled.IsZero() && m.settledOf == e.Generation {
			w.stage(e, settling, &m.lost) // it took no time
		}
		m.settled = time.Time{}
	case rail.RailRetired:
		w.gap.WithLabelValues(e.Local).Observe(e.Gap.Seconds())
		w.stall.WithLabelValues(e.Local).Observe(e.Stall.Seconds())
		w.rerouted.WithLabelValues(e.Local).Add(float64(e.Rerouted))
		if m.generation == e.Generation && !m.lost.IsZero() {
			w.stage(e, settling, &m.lost)
		} else {
			m.settled, m.settledOf = e.At, e.Generation
		}
	case rail.RailRejoined:
		w.stages.WithLabelValues(e.Local, outage).Observe(e.Outage.Seconds())
		m.rejoined = e.At
	case rail.RailUp:
		w.Expect(e.Local)
		w.stage(e, probation, &m.rejoined)
	default: // the others are counted, that is all
	}
}

// moments gives those of the event's rail; nil: it is no rail's event.
func (w *Watcher) moments(e rail.Event) *moments {
	switch e.Kind {
	case rail.RailSuspect, rail.RailTrusted, rail.RailDown, rail.RailRetired, rail.RailRejoined, rail.RailUp:
	default:
		return nil
	}
	name := railName{e.Peer, e.Rail}
	m := w.rails[name]
	if m == nil {
		m = &moments{}
		w.rails[name] = m
	}
	return m
}

// stage measures from a moment to the event, and ends it.
func (w *Watcher) stage(e rail.Event, stage string, from *time.Time) {
	if from.IsZero() {
		return
	}
	w.stages.WithLabelValues(e.Local, stage).Observe(max(e.At.Sub(*from), 0).Seconds())
	*from = time.Time{}
}
