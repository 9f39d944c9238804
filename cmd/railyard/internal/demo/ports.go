package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"railyard/cmd/railyard/internal/cable"
	"railyard/rail/faultproxy"
	"railyard/rail/verbs"
)

// wire is the cable of one rail, as a script cuts it: a virtual one that TCP goes through, or that between two RDMA ports.
type wire interface {
	// Addr is where node a dials.
	Addr() string
	Carried() (toTarget, toSource uint64)
	CutBusy(ctx context.Context, f faultproxy.Fault) faultproxy.CutResult
	Flap(ctx context.Context, f faultproxy.Fault, count int, period time.Duration) error
	Heal()
	Slow(rate float64)
	Delay(d time.Duration)
	Close() error
}

// Ports are the RDMA ports that rails go between, and what cuts them.
type Ports struct {
	Pairs []PortPair
	// Cutter is a program that is called as package cable says.
	Cutter string
}

// PortPair is a rail over RDMA: node a's port and node b's.
type PortPair struct{ A, B Port }

// Port is an RDMA port of this host.
type Port struct {
	Device string
	Port   int
}

// ErrPorts is wrapped by ParsePorts' errors.
var ErrPorts = errors.New(`expected DEVICE/PORT=DEVICE/PORT for nodes a and b ("railyard info" lists the ports)`)

// ParsePorts reads pairs of ports, "mlx5_0/1=mlx5_1/1".
func ParsePorts(pairs []string) ([]PortPair, error) {
	var all []PortPair
	for _, text := range pairs {
		a, b, two := strings.Cut(text, "=")
		var pair PortPair
		if !two || !pair.A.parse(a) || !pair.B.parse(b) {
			return nil, fmt.Errorf("%q: %w", text, ErrPorts)
		}
		all = append(all, pair)
	}
	return all, nil
}

func (p *Port) parse(text string) bool {
	device, port, two := strings.Cut(text, "/")
	n, err := strconv.ParseUint(port, 10, 8)
	p.Device, p.Port = device, int(n)
	return two && err == nil && device != ""
}

// layPorts makes the rail between a pair of ports; b's wire-up listens at the TCP port of target.
func (r *run) layPorts(near, far *setup, i int, target string) error {
	pair := r.options.Ports.Pairs[i]
	at, err := netip.ParseAddrPort(target)
	if err != nil {
		return fmt.Errorf("rail %d: %w", i, err)
	}
	b, err := verbs.Find(pair.B.Device, pair.B.Port)
	if err != nil {
		return fmt.Errorf("rail %d, node b: %w", i, err)
	}
	ip, err := b.Address()
	if err != nil {
		return fmt.Errorf("rail %d, node b: %w", i, err)
	}
	address := net.JoinHostPort(ip.String(), strconv.Itoa(int(at.Port())))
	r.cables = append(r.cables, &cable.Ports{Program: r.options.Ports.Cutter, Rail: i, Address: address,
		Traffic: func() cable.Traffic { return r.traffic(i) }})
	r.targets = append(r.targets, address)
	near.Rails = append(near.Rails, railSetup{Device: pair.A.Device, Port: pair.A.Port})
	far.Rails = append(far.Rails, railSetup{Device: pair.B.Device, Port: pair.B.Port, WireUp: at.Port()})
	return nil
}

// traffic is what a rail carries, as node a counts it.
func (r *run) traffic(number int) (t cable.Traffic) {
	if r.a == nil || r.a.endpoint == nil {
		return t
	}
	for _, s := range r.a.endpoint.Rails() {
		if r.railOf(s.Local, s.Remote) == number {
			t.ToTarget, t.ToSource, t.InFlight = t.ToTarget+s.BytesOut, t.ToSource+s.BytesIn, t.InFlight+s.BytesInFlight
		}
	}
	return t
}
