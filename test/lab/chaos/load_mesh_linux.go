package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

// meshCommand starts that many nodes in the child, and has each send a request to every other at the same moment.
const meshCommand nodeproc.Command[int, meshResult] = "mesh"

// meshResult holds the figures of the mesh trial.
type meshResult struct {
	Nodes, Answered, RailsUp, SessionsEnded, RailsFailed int
	// Goroutines is their number in the finished mesh, and Peak the highest on the way there.
	Goroutines, Peak int
	Took             time.Duration

	share float64 // of one core
}

const (
	// meshTime bounds the wait for the mesh, and meshSteady is for how long all its rails must stay up.
	meshTime   = 3 * time.Minute
	meshSteady = 3 * time.Second
	// The child runs for a quarter of each meshPeriod, as under a cgroup's CPU quota.
	meshPeriod = 100 * time.Millisecond
)

func (m *meshResult) complete() bool {
	pairs := m.Nodes * (m.Nodes - 1)
	return m.Answered == pairs && m.RailsUp == 2*pairs
}

func (m *meshResult) rows() []row {
	pairs := m.Nodes * (m.Nodes - 1)
	return []row{
		figure(fmt.Sprintf("time for %d nodes to connect, on %s of a core", m.Nodes, percent(m.share)), brief(m.Took)),
		exactly("requests answered", m.Answered, pairs),
		exactly("rail ends up", m.RailsUp, 2*pairs),
		exactly("sessions ended", m.SessionsEnded, 0),
		figure("rail failures", fmt.Sprint(m.RailsFailed)),
		below(fmt.Sprintf("goroutines: %d in the finished mesh; at the peak", m.Goroutines), m.Peak, m.Goroutines*3/2,
			func(n int) string { return fmt.Sprint(n) }),
	}
}

// mesh lets a full mesh form in a child that has a quarter of a core.
func mesh(ctx context.Context, c counts) (*meshResult, error) {
	p, err := spawn(ctx, childConfig{}, nodeproc.Options{})
	if err != nil {
		return nil, err
	}
	defer p.Kill()
	ctx, cancel := context.WithCancel(ctx)
	began, throttled := time.Now(), make(chan error, 1)
	go func() { throttled <- throttle(ctx, p) }()
	m, err := meshCommand.Call(ctx, p.Process, c.meshNodes)
	cancel()
	used, errCPU := nodeproc.CPUTime(p.PID())
	m.share = float64(used) / float64(time.Since(began))
	return &m, errors.Join(err, errCPU, <-throttled)
}

// throttle pauses the child for three times the CPU time that it uses, until ctx ends.
func throttle(ctx context.Context, p *process) error {
	for used := time.Duration(0); ctx.Err() == nil; {
		began, before := time.Now(), used
		time.Sleep(meshPeriod / 4)
		err := p.Pause()
		if err == nil {
			used, err = nodeproc.CPUTime(p.PID())
		}
		time.Sleep(4*(used-before) - time.Since(began))
		if err = errors.Join(err, p.Resume()); err != nil {
			return err
		}
	}
	return nil
}

// formMesh runs in the child. Its nodes end with the process.
func formMesh(n int) (meshResult, error) {
	runtime.GOMAXPROCS(1)
	var answered, ended, failed atomic.Int64
	nodes := make([]host, n)
	for i := range nodes {
		var err error
		if nodes[i], err = startLight(fmt.Sprint("127.77.41.", 1+i), actors.Config{}); err != nil {
			return meshResult{}, err
		}
		go countFailures(nodes[i].node.Events().Subscribe(context.Background()), &ended, &failed)
	}
	began := time.Now()
	for _, h := range nodes {
		go h.askAll(nodes, &answered)
	}
	m := meshResult{Nodes: n}
	for look, steady := began, false; !steady && m.Took < meshTime; time.Sleep(10 * time.Millisecond) {
		m.Goroutines = runtime.NumGoroutine()
		if m.Peak = max(m.Peak, m.Goroutines); time.Since(look) < meshSteady {
			continue
		}
		wasComplete := m.complete()
		if !wasComplete {
			m.Took = time.Since(began)
		}
		if m.Answered = int(answered.Load()); m.Answered == n*(n-1) || m.Took >= meshTime { // snapshots cost much of the CPU time
			m.RailsUp = railsUp(nodes)
		}
		look, steady = time.Now(), wasComplete && m.complete()
	}
	m.SessionsEnded, m.RailsFailed = int(ended.Load()), int(failed.Load())
	return m, nil
}

func countFailures(events <-chan rail.Event, ended, failed *atomic.Int64) {
	for e := range events {
		switch e.Kind {
		case rail.EndpointDown:
			ended.Add(1)
		case rail.RailDown:
			failed.Add(1)
		default:
		}
	}
}

// askAll sends a request to each other node, and counts the replies.
func (h host) askAll(nodes []host, answered *atomic.Int64) {
	h.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			for _, other := range nodes {
				if other != h {
					ctx.Request(actor.NewPID(other.node.Address(), "echo"), wrapperspb.Bool(true))
				}
			}
		case *wrapperspb.BoolValue:
			answered.Add(1)
		}
	}))
}

func railsUp(nodes []host) (up int) {
	for _, h := range nodes {
		for _, e := range h.node.Snapshot().Endpoints {
			for _, r := range e.Rails {
				if r.Working() {
					up++
				}
			}
		}
	}
	return up
}
