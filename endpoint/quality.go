package endpoint

import (
	"context"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/paths"
)

// sampleLoss passes the transport's packet counters to the scheduler, and the session's limit of unsent bytes to the transport. Those are
// system calls, so they are not made under the lock.
func (e *Endpoint) sampleLoss(gen *session.Generation) {
	counter, ok := linkOf(gen).conn.(rail.LossCounter)
	if !ok {
		return
	}
	sent, lost, ok := counter.Packets()
	if !ok {
		return
	}
	unsent := 0
	e.locked(func(now time.Duration) {
		if !e.life.panicked() {
			gen.Transmitted(now, sent, lost)
			unsent = gen.UnsentLimit()
		}
	})
	if socket, ok := counter.(unsentLimiter); ok {
		socket.LimitNotSent(unsent)
	}
}

// unsentLimiter is a connection whose kernel buffers what it cannot send yet, such as tcp.Conn.
type unsentLimiter interface{ LimitNotSent(bytes int) }

// publishDegraded reports that a rail has become degraded, or has recovered.
func (e *Endpoint) publishDegraded(f *session.Effect) {
	l := linkOf(f.Gen)
	local, remote, _ := e.railEnds(l.rail)
	event := rail.Event{Kind: rail.RailRecovered, Peer: e.address, Rail: l.rail, Local: local, Remote: remote, Generation: l.generation}
	if f.Err != nil {
		event.Kind, event.Cause = rail.RailDegraded, f.Err
		e.log.Warn("rail degraded", zap.Uint16("rail", uint16(l.rail)), zap.String("local", local), zap.String("remote", remote),
			zap.Error(f.Err))
	}
	e.m.cfg.Events.Publish(event)
}

// A sample of loss is about 400 packets, or as many as pass within lossSampleTime. Each probe is too small to overflow a queue by itself.
const (
	lossProbes     = 20
	lossPadding    = 28 << 10
	lossSampleTime = 2 * time.Second
)

// checkLoss sends probes on a pair, and adds the packets that they needed to its report.
func (e *Endpoint) checkLoss(ctx context.Context, d paths.Dial, r *PairReport) {
	ctx, cancel := context.WithTimeout(ctx, lossSampleTime)
	defer cancel()
	for range lossProbes {
		counted := false
		err := e.m.locator.WithConn(ctx, d, func(conn rail.Conn) error {
			counter, ok := conn.(rail.LossCounter)
			if !ok {
				return nil
			}
			_, err := e.m.local.Probe(handshakeEndpoint{e}, conn, nil, lossPadding)
			if sent, lost, ok := counter.Packets(); ok {
				r.PacketsSent, r.PacketsLost, counted = r.PacketsSent+int(sent), r.PacketsLost+int(lost), true
			}
			return err
		})
		if ctx.Err() != nil || err == nil && !counted {
			return
		}
	}
}
