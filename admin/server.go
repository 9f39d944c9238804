package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"railyard/internal/base/cause"
	"railyard/metrics"
	"railyard/rail"
	"railyard/snapshot"
)

// Errors of Start.
var (
	// ErrOpen means that a non-loopback address has no token.
	ErrOpen = errors.New("admin: a non-loopback address needs a token (set one, or listen on 127.0.0.1)")
	// ErrToken means that the token is too short.
	ErrToken = fmt.Errorf("admin: token is shorter than %d characters (generate one with `openssl rand -hex 16`)", minToken)
	// ErrAddress means that the address is not IP:port.
	ErrAddress = errors.New("admin: address must be IP:PORT, such as 127.0.0.1:7480")
	// ErrListen means that the address cannot be bound.
	ErrListen = errors.New("admin: cannot listen")
	// ErrCollector means that a collector cannot be registered, usually because of a duplicate metric name.
	ErrCollector = errors.New("admin: cannot register metrics")
	// ErrPanel means that a panel's name is invalid or a duplicate.
	ErrPanel = errors.New("admin: a panel needs a unique name of lowercase letters and digits")
)

// The bounds of a page.
const (
	minToken       = 16
	maxConnections = 128
	maxViewers     = 32 // of them that stream
	maxCommand     = 4 << 10
	maxHeader      = 16 << 10
	writeLimit     = 10 * time.Second
	closeLimit     = 2 * time.Second
)

// Config configures a [Server].
type Config struct {
	// Address is the IP:port to listen on. Port 0 picks a free port.
	Address string
	// Token, if set, is required of every client. Without it, Address must be on loopback.
	Token string
	// Look returns a snapshot, and is required. It is called up to twice a second, and for each metrics scrape.
	Look func() snapshot.Node
	// Events, if set, feeds the event log.
	Events *rail.Events
	// LogLevel, if set, handles /log. A zap.AtomicLevel fits.
	LogLevel http.Handler
	// Collectors adds the application's metrics to /metrics.
	Collectors []prometheus.Collector
	// Panels adds the application's sections to the dashboard.
	Panels []Panel
	// Drainer serves POST /api/drain and /api/undrain, and /api/drop if it is a [Dropper] too. Otherwise they answer 501.
	Drainer Drainer
}

// Panel is a section of the dashboard that the application provides.
type Panel struct {
	// Name, of lowercase letters and digits, identifies the panel in URLs and in snapshot.Node.Panels.
	Name string
	// Script, if set, is the JavaScript module that draws the panel. page/page.js describes its default export.
	Script []byte
	// State, if set, returns the value that is encoded as the panel's JSON in /api/state.
	State func() any
	// Act, if set, runs a one-line command from a client that may change the node. Its error is shown to that client.
	Act func(ctx context.Context, command string) error
}

// Server is a running admin server.
type Server struct {
	cfg      Config
	listener net.Listener
	server   *http.Server
	log      snapshot.Log
	state    state
	watcher  *metrics.Watcher
	viewers  chan struct{} // one for each that streams
	silent   silent

	stop    context.CancelFunc
	running sync.WaitGroup
	once    sync.Once
	err     error
}

// Validate returns the error that [Start] would return for an invalid address or token.
func Validate(address, token string) error {
	ap, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("%w: it is %q", ErrAddress, address)
	}
	if token == "" && !ap.Addr().IsLoopback() {
		return fmt.Errorf("%w: %s", ErrOpen, address)
	}
	if token != "" && len(token) < minToken {
		return ErrToken
	}
	return nil
}

// Start starts a server. Errors wrap [ErrAddress], [ErrOpen], [ErrToken], [ErrListen], [ErrCollector] or [ErrPanel].
func Start(cfg Config) (*Server, error) {
	if err := Validate(cfg.Address, cfg.Token); err != nil {
		return nil, err
	}
	if err := checkPanels(cfg.Panels); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", cfg.Address)
	if err != nil {
		return nil, fmt.Errorf("%w on %s: %w", ErrListen, cfg.Address, cause.Brief(err))
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &Server{cfg: cfg, listener: limited(listener), viewers: make(chan struct{}, maxViewers), stop: stop}
	s.state.sample = s.sample
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics.Collector(s.scrape), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	for _, c := range cfg.Collectors {
		if err := registry.Register(c); err != nil {
			stop()
			return nil, errors.Join(fmt.Errorf("%w: %w", ErrCollector, err), listener.Close())
		}
	}
	if s.watcher, err = metrics.Watch(cfg.Events, registry); err != nil {
		stop()
		return nil, errors.Join(err, listener.Close())
	}
	events := cfg.Events.Subscribe(ctx)
	s.running.Go(func() { s.log.Follow(events) })
	s.server = &http.Server{
		Handler:     s.handler(promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: 2})),
		BaseContext: func(net.Listener) context.Context { return ctx }, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second,
		WriteTimeout: 3 * writeLimit, IdleTimeout: time.Minute, MaxHeaderBytes: maxHeader, ErrorLog: discarded,
		ConnState: s.noteState, ConnContext: withConn,
	}
	s.running.Go(func() { _ = s.server.Serve(s.listener) }) // it ends with Close, and has nothing else to say
	return s, nil
}

// scrape returns the snapshot for the metrics.
func (s *Server) scrape() snapshot.Node {
	n := s.cfg.Look()
	s.watcher.Expect(n.Listening...)
	return n
}

var panelName = regexp.MustCompile(`^[a-z][a-z0-9]{0,31}$`)

func checkPanels(panels []Panel) error {
	known := make(map[string]bool)
	for _, p := range panels {
		if !panelName.MatchString(p.Name) || known[p.Name] {
			return fmt.Errorf("%w: %q", ErrPanel, p.Name)
		}
		known[p.Name] = true
	}
	return nil
}

// URL returns the dashboard's URL.
func (s *Server) URL() string { return "http://" + s.listener.Addr().String() + "/" }

// Close stops the server and disconnects its clients. Later calls return the first call's result.
func (s *Server) Close() error {
	s.once.Do(func() {
		s.stop() // streams end by it
		s.silent.end()
		ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
		defer cancel()
		if err := s.server.Shutdown(ctx); err != nil {
			s.err = fmt.Errorf("admin: shutdown: %w", errors.Join(err, s.server.Close()))
		}
		s.running.Wait()
		s.watcher.Close()
	})
	return s.err
}

// silent are the connections that have not asked for anything yet. Browsers open some in advance, and http.Server waits five seconds
// for what they may ask before it shuts down.
type silent struct {
	mu    sync.Mutex
	conns map[net.Conn]bool
	over  bool
}

// note is told of each change of a connection.
func (s *silent) note(c net.Conn, state http.ConnState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case state != http.StateNew:
		delete(s.conns, c)
	case s.over:
		_ = c.Close()
	default:
		if s.conns == nil {
			s.conns = make(map[net.Conn]bool)
		}
		s.conns[c] = true
	}
}

// end closes them, and those that still come.
func (s *silent) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	for c := range s.conns {
		_ = c.Close()
	}
}
