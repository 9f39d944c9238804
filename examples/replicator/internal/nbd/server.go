package nbd

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// Server serves exports to clients.
type Server struct {
	cfg         Config
	hubs        []*hub // as in cfg.Exports
	generations atomic.Uint64
	open        atomic.Int64 // connections, of all listeners
	excess      atomic.Int64 // further ones, which are being told that there are too many
}

// New checks a configuration. It starts nothing.
func New(cfg Config) (*Server, error) {
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg}
	for _, e := range cfg.Exports {
		s.hubs = append(s.hubs, &hub{export: e, conns: make(map[uint64]*conn)})
	}
	return s, nil
}

// maxExcess bounds the connections that are told that there are too many. More than that is taken for a denial of service.
const maxExcess = 64

// acceptPause is how long a listener that fails, for want of descriptors perhaps, is left alone.
const acceptPause = 100 * time.Millisecond

// Serve accepts connections until ctx ends. It then gives requests in flight the time of Config.Grace, and answers new ones with the
// protocol's shutdown errors. It returns nil where ctx ended, and otherwise what was wrong with the listener; either way the listener is
// closed, and every connection from it has ended. It may be called for several listeners at a time.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	var conns sync.WaitGroup
	defer conns.Wait()
	inner, stop := context.WithCancel(ctx)
	defer stop() // before the wait: without a listener nothing is served
	defer context.AfterFunc(inner, func() { _ = listener.Close() })()
	for {
		nc, err := listener.Accept()
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return nil
		case isTemporary(err):
			s.cfg.Log.Warn("accept failed", zap.Error(err))
			select {
			case <-time.After(acceptPause):
			case <-ctx.Done():
			}
			continue
		default:
			_ = listener.Close()
			return fmt.Errorf("nbd: the listener at %s failed: %w", listener.Addr(), err)
		}
		if c := s.admit(nc, Session{}); c != nil {
			conns.Go(func() { s.serve(inner, c) })
		}
	}
}

// Session overrides the server's defaults for one connection.
type Session struct {
	Device Device // replaces the export's device, unless nil
	// Generation replaces the server's own numbering (see Write.Conn), unless 0. Set it for all connections of a server or for none.
	Generation uint64
	// Fenced says that Device decides which connection may write. The server then neither ends older connections for this one, nor makes
	// its writes and theirs wait for each other.
	Fenced bool
	// Unavailable, unless empty, is why the client is refused any export.
	Unavailable string
	// Quit, unless nil, is called if the client says that it disconnects.
	Quit func()
}

// ServeConn serves one connection as Serve would, and returns after closing it.
func (s *Server) ServeConn(ctx context.Context, nc net.Conn, session Session) {
	if c := s.admit(nc, session); c != nil {
		s.serve(ctx, c)
	}
}

// admit counts a connection, which must then be served. It closes the connection and returns nil if there are far too many.
func (s *Server) admit(nc net.Conn, session Session) *conn {
	excess := !take(&s.open, s.cfg.Connections)
	if excess {
		s.cfg.Log.Debug("too many connections", zap.Stringer("remote", nc.RemoteAddr()), zap.Int("limit", s.cfg.Connections))
	}
	if excess && !take(&s.excess, maxExcess) {
		_ = nc.Close()
		return nil
	}
	c := newConn(s, nc)
	c.session, c.excess = session, excess
	return c
}

// take increments a count unless it has reached its limit, and reports whether it did.
func take(count *atomic.Int64, limit int) bool {
	if count.Add(1) <= int64(limit) {
		return true
	}
	count.Add(-1)
	return false
}

// serve is the life of a connection.
func (s *Server) serve(ctx context.Context, c *conn) {
	if c.excess {
		defer s.excess.Add(-1)
	} else {
		defer s.open.Add(-1)
	}
	c.stopping.Store(ctx.Err() != nil)
	stopped := make(chan struct{})
	unwatch := context.AfterFunc(ctx, func() {
		c.stop()
		close(stopped)
	})
	defer func() {
		if c.close(); !unwatch() {
			<-stopped
		}
	}()
	log := s.cfg.Log.With(zap.Stringer("remote", c.raw.RemoteAddr()))
	err := c.negotiate()
	if c.hub == nil {
		log.Debug("client handshake failed", zap.Error(err))
		return
	}
	log = log.With(zap.String("export", c.hub.export.Name), zap.Uint64("generation", c.generation))
	if err == nil {
		log.Info("client connected", zap.Bool("tls", c.secure))
		err = c.transmit()
	}
	c.hub.part(c)
	c.device(c.hub).Ended(c.generation)
	log.Info("client disconnected", zap.Error(err))
}

// find gives the export with the name.
func (s *Server) find(name string) *hub {
	if name == "" {
		return s.hubs[0]
	}
	for _, h := range s.hubs {
		if h.export.Name == name {
			return h
		}
	}
	return nil
}

// Client is a connection that is served.
type Client struct {
	Generation uint64 // as Write.Conn
	Export     string
	Remote     net.Addr
	TLS        bool
	InFlight   int // requests
	Writes     bool
}

// Clients gives the connections that are served, in no order.
func (s *Server) Clients() []Client {
	var list []Client
	for _, h := range s.hubs {
		h.mu.Lock()
		for _, c := range h.conns {
			list = append(list, Client{
				Generation: c.generation, Export: h.export.Name, Remote: c.net.RemoteAddr(), TLS: c.secure,
				InFlight: c.budget.inFlight(), Writes: c.wrote || h.export.MultiConn && !h.export.ReadOnly,
			})
		}
		h.mu.Unlock()
	}
	return list
}
