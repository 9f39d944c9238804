//go:build fakehca

package fakehca

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
)

var siteCount = flag.Int("sites", 6, "how many sites to generate; -long makes it ten times as many, and allows each port only 5 s")

// link is a port of the first host and one of the second.
type link [2]device

// site is a network in which some links lose their TCP packets, and some their RDMA packets.
type site struct {
	network
	noTCP, noRDMA, working []link
}

// generateSite returns a site in which at least one link works.
func generateSite(seed int) (s site) {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	for len(s.working) == 0 || s.ports == [2]int{1, 1} {
		s = site{network: network{ports: [2]int{1 + random.IntN(4), 1 + random.IntN(4)}, planes: random.IntN(3) == 0}}
		if seed%2 == 1 {
			s.filter = [][2]bool{{true, true}, {true, false}, {true, true}, {false, true}}[seed/2%4]
		}
		s.weakARP = seed%2 == 1 || random.IntN(4) == 0
		if s.planes && s.filter[0] != s.filter[1] { // ARP would be left to chance, so that no setup could be expected to pass
			s.weakARP = false
		}
		tcpLoss := 0.2 * float64(random.IntN(3))
		rdmaLoss := 0.25 * float64(random.IntN(4))
		for _, a := range s.devices(0) {
			for _, b := range s.devices(1) {
				s.add(link{a, b}, random.Float64() >= tcpLoss, random.Float64() >= rdmaLoss)
			}
		}
	}
	return s
}

func (s *site) add(l link, tcp, rdma bool) {
	if !tcp {
		s.noTCP = append(s.noTCP, l)
	}
	if !rdma {
		s.noRDMA = append(s.noRDMA, l)
	}
	if tcp && rdma && s.passesFilters(l) {
		s.working = append(s.working, l)
	}
}

// passesFilters reports whether rp_filter lets a setup pass. Between subnets, each port must be its host's route to the other.
func (s *site) passesFilters(l link) bool {
	for side, own := range l {
		route := int(l[1-side] / 2)
		if route >= s.ports[side] {
			route = 0
		}
		if s.planes && s.filter[side] && route != int(own/2) {
			return false
		}
	}
	return true
}

func (s *site) build(t *testing.T) {
	s.network.build(t)
	for _, l := range s.noRDMA {
		l.dropRDMA(t)
	}
	for _, l := range s.noTCP {
		for _, arrival := range s.devices(1) { // a rule for the sender would make its dial fail at once
			shell(t, "ip rule add pref 5 from %s to %s iif port%d ipproto tcp blackhole", s.address(l[0]), s.address(l[1]), arrival)
			t.Cleanup(func() { shell(t, "ip rule del pref 5") })
		}
	}
}

func (l link) dropRDMA(t *testing.T) (undo func()) {
	return l[0].set(t, "cut_off_from", l[0].get("cut_off_from")|1<<l[1])
}

// linkOf returns the link of a rail of either node.
func linkOf(r rail.Status) (l link) {
	for _, address := range []string{r.Local, r.Remote} {
		d := device(netip.MustParseAddrPort(address).Addr().As4()[3] - 10)
		l[d%2] = d
	}
	return l
}

// disjoint returns the largest number of links that share no port.
func disjoint(links []link) (most int) {
	for i, l := range links {
		others := slices.DeleteFunc(slices.Clone(links[i+1:]), func(m link) bool { return m[0] == l[0] || m[1] == l[1] })
		most = max(most, 1+disjoint(others))
	}
	return most
}

// countsDeadPair reports whether a node claims more independent paths than it has rails that pass RDMA packets for.
func (s *site) countsDeadPair(e *endpoint.Endpoint) bool {
	before := e.Rails()
	claimed := e.IndependentPaths()
	var links []link
	for _, r := range append(before, e.Rails()...) {
		if !slices.Contains(s.noRDMA, linkOf(r)) {
			links = append(links, linkOf(r))
		}
	}
	return claimed > disjoint(links)
}

// putter keeps one put in flight that is large enough for all rails.
type putter struct {
	*endpoint.Endpoint
	key  rma.Key
	data []byte
	op   *rma.Op
}

func newPutter(t *testing.T, from, to *host) *putter {
	e, err := from.Connect(deadline(t), to.Address())
	require.NoError(t, err)
	p := &putter{Endpoint: e, key: to.register(t, make([]byte, 4*mib), readWrite).Key(), data: make([]byte, 4*mib)}
	p.op = p.StartPut(p.key, 0, p.data)
	return p
}

func (p *putter) poll(t *testing.T) {
	select {
	case <-p.op.Done():
		require.NoError(t, p.op.Err())
		p.op = p.StartPut(p.key, 0, p.data)
	default:
	}
}

// watch runs puts until each port of a working link has received some, but at least and at most for the given times. It returns the
// ports that have received none, and whether a dead pair has counted as a path.
func (s *site) watch(t *testing.T, putters []*putter, least, most time.Duration) (idle []device, miscounted bool) {
	written := make(map[device]func() int64)
	for _, d := range s.allDevices() {
		if slices.ContainsFunc(s.working, func(l link) bool { return l[d%2] == d }) {
			idle = append(idle, d)
			written[d] = d.since("written_bytes")
		}
	}
	for begin := time.Now(); time.Since(begin) < least || len(idle) > 0 && time.Since(begin) < most; time.Sleep(20 * time.Millisecond) {
		for _, p := range putters {
			p.poll(t)
			miscounted = miscounted || s.countsDeadPair(p.Endpoint)
		}
		idle = slices.DeleteFunc(idle, func(d device) bool { return written[d]() > 0 })
	}
	return idle, miscounted
}

func (s *site) check(t *testing.T, cfg actors.Config, limit time.Duration) {
	t.Logf("%+v", *s)
	s.build(t)
	p := s.connect(t, cfg)
	begin := time.Now()
	putters := []*putter{newPutter(t, p.a, p.b), newPutter(t, p.b, p.a)}
	idle, early := s.watch(t, putters, 0, limit-time.Since(begin))
	took := time.Since(begin)
	_, late := s.watch(t, putters, time.Second, 0)
	t.Logf("result: %d idle ports after %d ms, dead pair counted: %t", len(idle), took.Milliseconds(), early || late)
	assert.False(t, early || late, "a dead pair has counted as a path")
	require.Empty(t, idle, "ports with a working partner carry no data")
	idle, _ = s.watch(t, putters, 0, limit)
	require.Empty(t, idle, "ports have stopped carrying data")
}

func TestGeneratedSites(t *testing.T) {
	count, limit := *siteCount, patience
	if *long {
		count *= 10
		limit = 5 * time.Second
	}
	for seed := range count {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := generateSite(seed)
			s.check(t, actors.Config{}, limit)
		})
	}
}
