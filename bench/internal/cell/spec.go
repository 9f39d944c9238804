package cell

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"railyard/internal/support/certs"
)

// Load is what is measured.
type Load string

const (
	// Put writes to the server's memory; of a contender that has no memory to write to, it is one stream that the server reads
	// into a fixed place, round and round.
	Put Load = "put"
	// Get reads from the server's memory.
	Get Load = "get"
	// Ping sends one message there and back at a time.
	Ping Load = "ping"
	// Messages sends one way, from Senders senders to as many sinks.
	Messages Load = "messages"
	// Ask has each caller wait for the reply of a random actor.
	Ask Load = "ask"
	// Call is Ask by the contender's quickest call that takes a context.
	Call Load = "call"
	// Request has each caller pause, and then time one request.
	Request Load = "request"
	// Spray sends each message to a random actor.
	Spray Load = "spray"
	// One has each caller send to one actor.
	One Load = "one"
	// Copy has each caller write to a stream.
	Copy Load = "copy"
	// Idle does nothing: what connections cost that nobody uses.
	Idle Load = "idle"
)

// Spec is one load. It can be compared, and its zero fields say nothing special.
type Spec struct {
	Load      Load  `json:"load"`
	Size      int64 `json:"size"`             // bytes of an operation or message
	Window    int   `json:"window,omitempty"` // of each sender: operations or messages under way
	Senders   int   `json:"senders,omitempty"`
	Callers   int   `json:"callers,omitempty"` // goroutines that make blocking calls; see package app
	Rails     int   `json:"rails,omitempty"`
	TLS       bool  `json:"tls,omitempty"`
	Checksums bool  `json:"checksums,omitempty"` // of frames, where a contender has such
	Parked    bool  `json:"parked,omitempty"`    // readers sleep at once when nothing is there
	Beside    int64 `json:"beside,omitempty"`    // bytes of puts that go on beside pings; 0: none
	Procs     int   `json:"procs,omitempty"`     // GOMAXPROCS of both processes; 0: all processors
	// OneCPU confines both processes to the same CPU.
	OneCPU bool `json:"one_cpu,omitempty"`
	// Bulk is how the bytes of Beside travel: Copy for writes to a stream, Messages, Get, or by default as puts.
	Bulk Load `json:"bulk,omitempty"`
	// Pieces, if not 0, divides each put or get of a caller into so many scattered pieces.
	Pieces int `json:"pieces,omitempty"`
	// InPlace has every put overwrite the same bytes, as in ucx_perftest.
	InPlace bool `json:"in_place,omitempty"`

	// Clients is over how many nodes, or connections, the callers are spread. 0 means one.
	Clients int `json:"clients,omitempty"`
	// Rebuilders are further nodes that do the callers' puts or gets in the background, in blocks of Beside.
	Rebuilders int `json:"rebuilders,omitempty"`
	// Warm, if not 0, is for how long the load runs before it is measured.
	Warm time.Duration `json:"warm,omitempty"`
	// Pause is the mean time between a caller's requests.
	Pause time.Duration `json:"pause,omitempty"`
	// Deadline, if not 0, gives each call of the load Call a context of its own with that timeout.
	Deadline time.Duration `json:"deadline,omitempty"`
	// OwnTCP gives each caller of Request a plain TCP connection, while the puts beside them stay on the rails.
	OwnTCP bool `json:"own_tcp,omitempty"`
	// Local uses a contender's transport for one host: shared memory beside the rails, or a Unix socket.
	Local bool `json:"local,omitempty"`
	// Mbit, if not 0, puts each rail on a link of that rate between two network namespaces.
	Mbit int `json:"mbit,omitempty"`
	// SlowMbit, if not 0, replaces Mbit on every second link.
	SlowMbit int `json:"slow_mbit,omitempty"`
	// Split has a contender without rails divide each put or get evenly over one connection for each, and wait for all parts.
	Split bool `json:"split,omitempty"`

	// What there is besides, and not used while the load runs.
	Crowd   int `json:"crowd,omitempty"`   // nodes in the server's process, each connected by two rails
	Regions int `json:"regions,omitempty"` // regions that the server has registered
	Targets int `json:"targets,omitempty"` // actors of the server that were sent a message before
	// Apart: the targets live, but nobody has written to them.
	Apart bool `json:"apart,omitempty"`
}

// regionSize is the least memory that puts go round in, and that streams are read into.
const regionSize = 64 << 20

// Region is how many bytes of memory the server has for puts and gets.
func (s Spec) Region() int64 {
	size := max(s.Size, s.Beside)
	if s.InPlace {
		return size
	}
	return max(regionSize/size*size, size)
}

// AckEach is after how many messages a sink tells its sender, where the contender leaves it to the application to hold senders back.
func (s Spec) AckEach() int { return max(1, s.Window/8) }

// String is short and for people.
func (s Spec) String() string {
	if s.OwnTCP {
		return "requests on their own TCP connections"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s", s.Load, Bytes(s.Size))
	targets := ", %d PIDs used"
	if s.Apart {
		targets = ", %d actors apart"
	}
	for _, part := range []struct {
		n      int
		format string
	}{{s.Window, ", window %d"}, {s.Senders, ", %d senders"}, {s.Rails, ", rails %d"}, {s.Procs, ", GOMAXPROCS %d"},
		{s.Callers, ", %d callers"}, {s.Crowd, ", %d nodes idle"}, {s.Regions, ", %d regions"}, {s.Targets, targets},
		{s.Pieces, ", %d pieces"}, {s.Clients, ", %d clients"}, {s.Rebuilders, ", %d rebuilders"},
		{s.Mbit, ", %d Mbit"}, {s.SlowMbit, " and %d"}} {
		if part.n > 0 {
			fmt.Fprintf(&b, part.format, part.n)
		}
	}
	if s.Deadline > 0 {
		b.WriteString(", with a deadline")
	}
	if s.TLS {
		b.WriteString(", TLS")
	}
	if s.Local {
		b.WriteString(", one host")
	}
	if s.OneCPU {
		b.WriteString(", one CPU")
	}
	if s.InPlace {
		b.WriteString(", in place")
	}
	if s.Parked {
		b.WriteString(", no polling")
	}
	if s.Checksums {
		b.WriteString(", checksums")
	}
	if s.Beside > 0 {
		fmt.Fprintf(&b, ", beside %s of %s", cmp.Or(s.Bulk, "puts"), Bytes(s.Beside))
	}
	return b.String()
}

// Bytes writes a size as people say it.
func Bytes(n int64) string {
	for _, unit := range []struct {
		size int64
		name string
	}{{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}} {
		if n >= unit.size && n%unit.size == 0 {
			return fmt.Sprintf("%d %s", n/unit.size, unit.name)
		}
	}
	return fmt.Sprintf("%d B", n)
}

// Reach is how the driver reaches the server: what the server has said.
type Reach struct {
	Address string   `json:"address"`
	Key     []byte   `json:"key,omitempty"`   // of the server's memory
	Plain   string   `json:"plain,omitempty"` // its listener for Spec.OwnTCP
	Crowd   []string `json:"crowd,omitempty"` // addresses of its idle nodes
}

// Papers are certificates in PEM form, for loads over TLS.
type Papers struct {
	Authority []byte `json:"authority"`
	Cert      []byte `json:"cert"` // of 127.0.0.1
	Key       []byte `json:"key"`
}

// Pair reads them.
func (p *Papers) Pair() (tls.Certificate, *x509.CertPool, error) {
	pool := x509.NewCertPool()
	cert, err := tls.X509KeyPair(p.Cert, p.Key)
	if err != nil {
		return cert, nil, fmt.Errorf("the certificate of this end: %w", err)
	}
	if !pool.AppendCertsFromPEM(p.Authority) {
		return cert, nil, errors.New("the authority's certificate cannot be read")
	}
	return cert, pool, nil
}

// NewPapers makes certificates that are good for a day.
func NewPapers() (*Papers, error) {
	authority, err := certs.New("railyard bench")
	if err != nil {
		return nil, err
	}
	leaf, err := authority.Issue(certs.Request{Names: []string{"127.0.0.1"}})
	if err != nil {
		return nil, err
	}
	return &Papers{Authority: authority.PEM(), Cert: leaf.CertPEM, Key: leaf.Key}, nil
}

// Setup is what a side is started with.
type Setup struct {
	Spec   Spec    `json:"spec"`
	Peer   Reach   `json:"peer"` // of the driver
	Papers *Papers `json:"papers,omitempty"`
	// NICs are the IP addresses of this side's rails. Without any, it uses loopback.
	NICs []string `json:"nics,omitempty"`

	Tally *Tally `json:"-"`
}

// NIC returns the IP address for the i-th rail.
func (s Setup) NIC(i int) string {
	if len(s.NICs) == 0 {
		return "127.0.0.1"
	}
	return s.NICs[i]
}
