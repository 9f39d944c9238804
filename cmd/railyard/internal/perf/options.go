package perf

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"railyard/rail"
)

// Options of a test.
type Options struct {
	Test    string
	Rails   int           // loopback rails, without To
	To      string        // where a target serves; empty: start one
	Local   []string      // addresses of this node's cards, with To; none: discovered
	Size    int64         // bytes of an operation; 0: what suits the test
	Time    time.Duration // that is measured
	Window  int           // operations under way, of each sender
	Senders int
	Verify  bool
	// Checksums has every frame carry them.
	Checksums bool
	// Secret and TLS are as in actors.Config. With TLS, plaintext rails are refused.
	Secret []byte
	TLS    *tls.Config

	Second []string // the arguments that make this program call ServeSecond
	Err    io.Writer
	// Progress is called now and then with what is going on; nil: nobody watches.
	Progress func(line string)
}

// Limits of Options.
const (
	MaxRails   = 16
	MaxSenders = 64
	MaxWindow  = 4096
	MaxSize    = 1 << 30
	MaxTime    = 24 * time.Hour
	maxMessage = 16 << 20 // bytes of a message; larger data is put
	regionSize = 64 << 20 // bytes of the target's region, unless one operation is larger
	maxBuffers = 2 << 30  // bytes that gets may land in
)

// ErrOptions is wrapped by every error about Options.
var ErrOptions = errors.New("invalid usage")

// kind is a test.
type kind struct {
	name    string
	about   string
	size    int64 // default
	window  int   // 0: as asked for
	message bool
	get     bool
	start   func(*bench) // makes the senders
}

var kinds = []kind{
	{name: "put-bw", about: "put bandwidth", size: 4 << 20, start: (*bench).startPuts},
	{name: "put-lat", about: "put latency", size: 8, window: 1, start: (*bench).startPuts},
	{name: "get-bw", about: "get bandwidth", size: 4 << 20, get: true, start: (*bench).startGets},
	{name: "msg-rate", about: "one-way rate of small messages", size: 64, message: true, start: (*bench).startStreams},
	{name: "msg-lat", about: "message round-trip time", size: 64, window: 1, message: true,
		start: (*bench).startEchoes},
	{name: "msg-bw", about: "one-way bandwidth of large messages", size: 1 << 20, message: true, start: (*bench).startStreams},
}

// Tests lists the names and what they measure.
func Tests() (names, abouts []string) {
	for _, k := range kinds {
		names, abouts = append(names, k.name), append(abouts, k.about)
	}
	return names, abouts
}

// Check refuses what Run would refuse before it begins; the error wraps ErrOptions and says what is possible.
func (o Options) Check() error {
	_, err := o.test()
	return err
}

// test finds the kind and checks the options against it.
func (o *Options) test() (kind, error) {
	i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == o.Test })
	if i < 0 {
		names, _ := Tests()
		return kind{}, fmt.Errorf("%w: unknown test %q; available: %s", ErrOptions, o.Test, strings.Join(names, ", "))
	}
	k := kinds[i]
	if o.Size == 0 {
		o.Size = k.size
	}
	if k.window > 0 {
		o.Window = k.window
	}
	return k, o.check(k)
}

func (o *Options) check(k kind) error {
	limit := int64(MaxSize)
	if k.message {
		limit = maxMessage
	}
	switch {
	case o.Rails < 1 || o.Rails > MaxRails:
		return fmt.Errorf("%w: --rails %d: must be 1 to %d", ErrOptions, o.Rails, MaxRails)
	case o.Size < 1 || o.Size > limit:
		return fmt.Errorf("%w: --size %d: %s supports 1 to %d bytes", ErrOptions, o.Size, k.name, limit)
	case o.Time <= 0 || o.Time > MaxTime:
		return fmt.Errorf("%w: --time %v: must be above 0 and at most %v", ErrOptions, o.Time, MaxTime)
	case o.Window < 1 || o.Window > MaxWindow:
		return fmt.Errorf("%w: --window %d: must be 1 to %d", ErrOptions, o.Window, MaxWindow)
	case o.Senders < 1 || o.Senders > MaxSenders:
		return fmt.Errorf("%w: --senders %d: must be 1 to %d", ErrOptions, o.Senders, MaxSenders)
	case k.get && o.Size*int64(o.Window)*int64(o.Senders) > maxBuffers:
		return fmt.Errorf("%w: gets of size %d with window %d and %d senders need more than %d bytes of memory",
			ErrOptions, o.Size, o.Window, o.Senders, int64(maxBuffers))
	case len(o.Local) > 0 && o.To == "":
		return fmt.Errorf("%w: --rail requires --to", ErrOptions)
	}
	if err := checkMemory(o.memory(k)); err != nil {
		return fmt.Errorf("%w: %w (reduce --size, --window or --senders)", ErrOptions, err)
	}
	_, err := Bindings(o.Local)
	return err
}

// Bindings makes rails of addresses, and checks them.
func Bindings(addresses []string) ([]rail.Binding, error) {
	var all []rail.Binding
	for _, a := range addresses {
		b, err := rail.ParseBinding(a)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrOptions, err)
		}
		all = append(all, b)
	}
	if len(all) > 0 && !slices.ContainsFunc(all, mayExist) {
		return nil, fmt.Errorf("%w: %q is neither an IP address nor a NIC of this host; see `railyard info`", ErrOptions, all[0].Name)
	}
	if err := rail.ValidateBindings(all); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	return all, nil
}

// mayExist is false for a binding that names a NIC which this host does not have.
func mayExist(b rail.Binding) bool {
	_, err := net.InterfaceByName(b.Name)
	return !b.Follows() || b.Group() || err == nil
}

// transport names what carries rails: a kind, or mixed.
func transport(rails []rail.Binding) string {
	kind := rail.KindTCP
	for i, b := range rails {
		if i > 0 && b.Kind != kind {
			return "mixed"
		}
		kind = b.Kind
	}
	return kind
}

// loopback makes so many rails on this host alone.
func loopback(n int) []rail.Binding {
	var all []rail.Binding
	for range n {
		all = append(all, rail.TCP("127.0.0.1:0"))
	}
	return all
}
