package node

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/control"
	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/relay"
	"railyard/examples/replicator/internal/replica"
)

const (
	answerTime  = 2 * time.Second
	acceptPause = 100 * time.Millisecond
	stopGrace   = 2 * time.Second // for the requests in flight when the node stops
	maxClients  = 256             // per listener, including those that wait for a primary; more stay in the kernel's backlog
)

// front accepts NBD clients, and serves each from a relay session. Owner: the node, which must drain it.
type front struct {
	ctx    context.Context // ends before the node's, so that the member can finish the requests in flight
	stop   context.CancelFunc
	work   sync.WaitGroup
	n      *Node
	relay  *relay.Relay
	server *nbd.Server
}

func (n *Node) openFront(secure *tls.Config) (err error) {
	f := &front{n: n}
	f.ctx, f.stop = context.WithCancel(n.ctx)
	n.front = f
	exports := []nbd.Export{{Name: n.cfg.Volume, Device: n.member.Device(), Description: "a replicated volume", MultiConn: n.cfg.MultiConn}}
	settings := nbd.Config{Log: n.log, TLS: secure, RequireTLS: n.cfg.RequireTLS, Exports: exports, Grace: stopGrace}
	if f.server, err = nbd.New(settings); err != nil {
		return err
	}
	strict := f.server
	if !settings.RequireTLS && slices.ContainsFunc(n.cfg.NBD, n.cfg.requiresTLS) {
		settings.RequireTLS = true
		if strict, err = nbd.New(settings); err != nil {
			return err
		}
	}
	imports, err := nbd.New(nbd.Config{Log: n.log, Exports: exports, Grace: stopGrace})
	if err != nil {
		return err
	}
	if f.relay, err = relay.New(backend{n.member.Device(), n.member}, f.dialRelay, n.clients); err != nil {
		return err
	}
	l, err := n.node.Listen(relay.Service)
	if err != nil {
		return err
	}
	n.accept(n.ctx, &n.work, l, func(c net.Conn) { f.relay.Serve(n.ctx, c) })
	if l, err = control.Listen(n.ctx, n.cfg.Data, control.DataSocket); err != nil {
		return err
	}
	n.accept(f.ctx, &f.work, l, func(c net.Conn) { f.serve(imports, c) })
	for _, address := range n.cfg.NBD {
		if l, err = nbd.Listen(n.ctx, address); err != nil {
			return err
		}
		server := f.server
		if n.cfg.requiresTLS(address) {
			server = strict
		}
		n.accept(f.ctx, &f.work, l, func(c net.Conn) { f.serve(server, c) })
	}
	return nil
}

// drain stops taking clients, and waits until those that are connected have their answers, for stopGrace at most.
func (f *front) drain() {
	f.stop()
	done := make(chan struct{})
	f.n.work.Go(func() {
		f.work.Wait()
		close(done)
	})
	select {
	case <-done:
	case <-time.After(stopGrace):
	}
}

// accept handles a listener's connections in the background until ctx ends. It outlasts errors such as a lack of descriptors.
func (n *Node) accept(ctx context.Context, work *sync.WaitGroup, l net.Listener, handle func(net.Conn)) {
	slots := make(chan struct{}, maxClients)
	work.Go(func() {
		<-ctx.Done()
		_ = l.Close()
	})
	work.Go(func() {
		for failing := false; ; {
			c, err := l.Accept()
			switch {
			case err == nil:
				slots <- struct{}{}
				work.Go(func() {
					handle(c)
					<-slots
				})
			case ctx.Err() != nil:
				return
			case !failing:
				n.log.Warn("cannot accept connections; retrying", zap.Stringer("address", l.Addr()), zap.Error(err))
			default:
				time.Sleep(acceptPause)
			}
			failing = err != nil
		}
	})
}

// serve handles a client until it disconnects.
func (f *front) serve(server *nbd.Server, c net.Conn) {
	defer c.Close()
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	h := &host{conn: c}
	f.work.Go(func() {
		f.watch(ctx, h)
		cancel()
	})
	session, err := f.relay.Open(ctx, h.describe(), f.n.cfg.MultiConn)
	if err != nil {
		const why = "no primary is serving; see `replicator status`"
		if ctx.Err() == nil {
			f.n.log.Warn("refusing a new client because "+why, zap.Error(err))
		}
		server.ServeConn(ctx, c, nbd.Session{Unavailable: why})
		return
	}
	defer session.Close()
	server.ServeConn(ctx, c, session.NBD())
}

// watch returns when ctx ends, or when this node is no longer a member and its clients would wait for a primary forever. Under
// --exclusive it checks the client's host meanwhile.
func (f *front) watch(ctx context.Context, h *host) {
	for {
		if f.n.clients.Exclusive() {
			if err := h.check(); err != nil && !errors.Is(err, net.ErrClosed) {
				f.n.log.Warn("cannot shorten the keepalive of a client's connection", zap.Error(err))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
		if slices.ContainsFunc(f.n.member.Status().Waiting, func(w replica.Wait) bool { return w.Code == replica.WaitRemoved }) {
			return
		}
	}
}

// dialRelay implements relay.Dialer.
func (f *front) dialRelay(ctx context.Context, primary replica.Name) (net.Conn, error) {
	return f.n.node.Dial(ctx, string(primary), relay.Service)
}
