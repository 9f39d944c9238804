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

// acknowledger is a connection whose bytes the peer's host acknowledges without the help of its process, such as tcp.Conn.
type acknowledger interface {
	Acknowledged() (total uint64, awaited, ok bool)
}

// hostAckDelay is how long a host may hold back an acknowledgement. Linux usually takes up to 40 ms.
const hostAckDelay = 75 * time.Millisecond

// pathWatch follows those acknowledgements, to tell a failed path from a late process.
//
// Owner: Endpoint.mu.
type pathWatch struct {
	total      uint64
	stuckSince time.Duration // since when total has stood still although more was awaited; 0: it has not
	noCarrier  bool          // the cause of the latest suspicion
}

func (w *pathWatch) noteSuspicion(noCarrier bool) { w.noCarrier = noCarrier }

// socketSample is the result of readSocket.
type socketSample struct {
	total          uint64
	awaited, known bool // as from acknowledger
	unread         bool // received bytes wait for the reader
}

// readSocket asks the kernel about a connection. It makes system calls, so the endpoint's lock must not be held.
func readSocket(conn rail.Conn) (s socketSample) {
	if counter, ok := conn.(acknowledger); ok {
		s.total, s.awaited, s.known = counter.Acknowledged()
	}
	if socket, ok := conn.(interface{ Unread() bool }); ok {
		s.unread = socket.Unread()
	}
	return s
}

// works records a sample, and reports whether the peer's host is known to accept the connection's bytes.
func (w *pathWatch) works(now, roundTrip time.Duration, s socketSample) bool {
	switch {
	case !s.awaited:
		w.stuckSince = 0
	case w.stuckSince == 0 || s.total != w.total:
		w.stuckSince = now
	}
	w.total = s.total
	return s.known && !w.noCarrier && (w.stuckSince == 0 || now-w.stuckSince < hostAckDelay+2*roundTrip)
}

// reportSocket passes the state of the connection to the session. It is called with the lock held, and releases it meanwhile.
func (l *link) reportSocket() {
	at := l.e.m.now()
	testsHCA := l.g.TestsHCA()
	var silence session.Silence
	sample := func() socketSample {
		l.e.mu.Unlock()
		defer l.e.mu.Lock()
		if hca, ok := l.conn.(rail.HCATester); ok && testsHCA {
			silence.For, silence.Oldest = hca.TestHCA()
		}
		return readSocket(l.conn)
	}()
	l.g.ReportSocket(at, l.path.works(at, l.g.Lane().MinRoundTrip, sample), sample.unread)
	l.g.ReportSilence(silence)
}

func (e handshakeEndpoint) ReportSocket(g *session.Generation) { e.inspect(linkOf(g).reportSocket) }
