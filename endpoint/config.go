package endpoint

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/session"
	"railyard/internal/feature"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
)

// ErrConfig is wrapped by every error about a Config.
var ErrConfig = errors.New("endpoint: invalid configuration")

// Config is what a node gives its endpoints. It is not changed after Start.
type Config struct {
	System *actor.ActorSystem
	// Host takes deliveries and is told of endpoints; required.
	Host Host
	// Kinds are the transports by name ("tcp"); each binding's kind must be there.
	Kinds map[string]rail.Kind
	// Bindings selects the local NICs; the default is all usable ones. DeviceAway is how long a NIC may be missing before its
	// rails are removed (1 min).
	Bindings   []rail.Binding
	DeviceAway time.Duration
	// Name is shown to people; Advertise is the address in this node's PIDs (default: the first binding's).
	Name, Advertise string
	// Peers lists the addresses of nodes that have several; see [Manager.AddPeer].
	Peers [][]string
	// Secret is shared by all nodes; empty: each session has a random token of its own.
	Secret []byte
	// AcceptSecret is a second secret that dialing peers may prove instead.
	AcceptSecret []byte
	// DisableFeatures names wire features that this node does not offer.
	DisableFeatures []string
	// TLS encrypts the rails that can be, where the peer has it too; RequireTLS takes no others. A peer's certificate must be for the host
	// of its node's address, or for TLS.ServerName where that is set.
	TLS        *tls.Config
	RequireTLS bool
	// Checksums gives every frame checksums, on rails to peers that have it too.
	Checksums bool
	// Policy handles rail failures. The default is [supervision.Default].
	Policy supervision.Policy
	// OutageLimit is how long an endpoint outlives the last rail on which its peer was heard of (30 s); CancelWait bounds
	// the wait for a canceled operation's verdict where its context is the one that ended (5 s).
	OutageLimit, CancelWait time.Duration
	// Health sets the rails' heartbeats.
	Health rail.HealthConfig
	// Session sets windows and limits.
	Session session.Config
	// MaxPending bounds connections whose handshake is not done (1024): beyond it the oldest makes room.
	// HandshakeTimeout bounds their time (5 s).
	MaxPending       int
	HandshakeTimeout time.Duration
	// MaxPeers bounds endpoints (4096).
	MaxPeers int
	// MaxRegions bounds registered regions (1048576).
	MaxRegions int
	Logger     *zap.Logger
	Events     *rail.Events
	// Links reports carrier and address changes (default: netlink). Look lists the host's NICs (default: [rail.Look]).
	Links rail.LinkSource
	Look  func() (rail.Host, error)
	// Shares: the host says by Endpoint.Processed what each target has processed, so that no target takes all of a window.
	// Both ends of a session have it, or neither.
	Shares bool
	// Marks says that the host returns credit marks (MarkType). They replace Shares with peers that have them too.
	Marks bool
	// MaxOverflow bounds the bytes of the messages that are accepted beyond the peers' windows (DefaultMaxOverflow).
	MaxOverflow uint64
	// EndOnRefusal gives up on a peer as soon as all its addresses refuse connections.
	EndOnRefusal bool
	// RailProps and TransportProps let users add middleware; they may be nil.
	RailProps, TransportProps func(*actor.Props) *actor.Props

	offer feature.Protocol // set by checkHandshake
}

// Host is what an endpoint asks of the node above: actors implements it.
type Host interface {
	// Deliver hands messages to local actors: those that have come together, in their order. It is called without a lock, from a
	// connection's reader, and must not block. Readers of one endpoint may call it at the same time, for different targets. Unless a
	// message is Owned its slices are valid during the call only. What it has cost is given back by Endpoint.Consumed. A panic costs all
	// of them.
	Deliver(from *Endpoint, batch []session.Delivery)
	// Marshal makes the message that rma.Notify names; its target is an actor at the peer.
	Marshal(pid rma.PID, message any) (*Outgoing, error)
	// Undelivered: a message of ours that is not known to have arrived and will not be sent again. to is nil where
	// no endpoint was ever made.
	Undelivered(to *Endpoint, m *Outgoing, err error)
	// EndpointUp is called when a peer's first rail is up; EndpointDown once, when the endpoint has ended.
	EndpointUp(e *Endpoint)
	EndpointDown(e *Endpoint, cause error)
}

// Notes is what a host keeps of a name that a peer uses often: of the actor, or of the message type. Any goroutine may look, without a
// lock.
type Notes struct{ Target, Type atomic.Value }

// NotesOf gives a name's; nil: it is not kept.
func NotesOf(n *session.Name) *Notes {
	notes, _ := n.Value.(*Notes)
	return notes
}

func (c Config) withDefaults() (Config, error) {
	for _, need := range []struct {
		missing bool
		field   string
	}{{c.System == nil, "System"}, {c.Host == nil, "Host"}} {
		if need.missing {
			return c, fmt.Errorf("%w: %s is required", ErrConfig, need.field)
		}
	}
	for _, d := range []struct {
		field string
		value *time.Duration
		def   time.Duration
	}{
		{"OutageLimit", &c.OutageLimit, 30 * time.Second}, {"CancelWait", &c.CancelWait, 5 * time.Second},
		{"HandshakeTimeout", &c.HandshakeTimeout, 5 * time.Second}, {"DeviceAway", &c.DeviceAway, time.Minute},
	} {
		if *d.value < 0 {
			return c, fmt.Errorf("%w: %s is %s: must be positive, or 0 for %s", ErrConfig, d.field, *d.value, d.def)
		}
		if *d.value == 0 {
			*d.value = d.def
		}
	}
	for _, n := range []struct {
		field string
		value *int
		def   int
	}{{"MaxPending", &c.MaxPending, 1024}, {"MaxPeers", &c.MaxPeers, 4096}} {
		if *n.value < 0 {
			return c, fmt.Errorf("%w: %s is %d: must be positive, or 0 for %d", ErrConfig, n.field, *n.value, n.def)
		}
		if *n.value == 0 {
			*n.value = n.def
		}
	}
	names := make([]string, 0, len(c.Kinds))
	for name := range c.Kinds {
		names = append(names, name)
	}
	if err := rail.ValidateBindings(c.Bindings, names...); err != nil {
		return c, fmt.Errorf("%w: Rails: %w", ErrConfig, err)
	}
	for i, b := range c.Bindings {
		if c.Kinds[b.Kind] == nil {
			return c, fmt.Errorf("%w: Rails: rail %d (%s) has the unknown transport %q", ErrConfig, i, b, b.Kind)
		}
	}
	if err := errors.Join(c.checkTLS(), c.checkHandshake()); err != nil {
		return c, err
	}
	if err := c.Health.Validate(); err != nil {
		return c, fmt.Errorf("%w: Health: %w", ErrConfig, err)
	}
	c.MaxOverflow = cmp.Or(c.MaxOverflow, DefaultMaxOverflow)
	if c.Logger == nil {
		c.Logger = zap.NewNop()
	}
	if c.Events == nil {
		c.Events = rail.NewEvents()
	}
	c.Session.PeerMaxOpen = session.MaxOpenLimit // peers may have other settings than this node
	if c.Session.ReadBuffers == nil {
		c.Session.ReadBuffers = &readBuffers
	}
	var err error
	c.Session, err = c.Session.WithDefaults()
	return c, err
}

// readBuffers are those of all sessions: there are as many as there are readers at work.
var readBuffers sync.Pool

// checkTLS replaces TLS with its hardened copy. It rejects RequireTLS with a transport whose every rail would be refused.
func (c *Config) checkTLS() (err error) {
	if c.RequireTLS && c.TLS == nil {
		return fmt.Errorf("%w: RequireTLS requires TLS", ErrConfig)
	}
	for i, b := range c.Bindings {
		if kind, ok := c.Kinds[b.Kind].(rail.SecurableKind); c.RequireTLS && (!ok || !kind.Secures()) {
			return fmt.Errorf("%w: RequireTLS is set, but rail %d (%s) uses the transport %q, which cannot be encrypted",
				ErrConfig, i, b, b.Kind)
		}
	}
	if c.TLS, err = handshake.Harden(c.TLS); err != nil {
		return fmt.Errorf("%w: TLS: %w", ErrConfig, err)
	}
	return nil
}

// checkHandshake validates the settings that handshakes carry, and derives the protocol that the node offers.
func (c *Config) checkHandshake() error {
	for _, text := range [][2]string{{"Name", c.Name}, {"Advertise", c.Advertise}} {
		if !utf8.ValidString(text[1]) || len(text[1]) > wire.MaxName {
			return fmt.Errorf("%w: %s is %.64q: want valid UTF-8 of at most %d bytes", ErrConfig, text[0], text[1], wire.MaxName)
		}
	}
	if len(c.AcceptSecret) > 0 && len(c.Secret) == 0 {
		return fmt.Errorf("%w: AcceptSecret is set and Secret is empty: set Secret to the key that this node dials with", ErrConfig)
	}
	features, err := feature.Without(c.DisableFeatures)
	if err != nil {
		return fmt.Errorf("%w: DisableFeatures: %w", ErrConfig, err)
	}
	if !c.Marks {
		features &^= feature.TargetCredit
	}
	c.offer = feature.Protocol{Version: wire.Version, Features: features}
	return nil
}
