package paths

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

// host has a NIC e0, e1, … for each address with a prefix length. A label may follow after "=".
func host(addresses string) Host {
	h := Host{Routes: make(map[Pair]Route)}
	for i, text := range strings.Fields(addresses) {
		text, plane, _ := strings.Cut(text, "=")
		a := Address{Kind: "tcp", Address: text + ":1", Plane: plane}
		if p, err := netip.ParsePrefix(text); err == nil {
			a.Address, a.Subnet, a.NIC, a.MAC = netip.AddrPortFrom(p.Addr(), 1).String(), p, fmt.Sprint("e", i), "mac of "+text
		}
		a.Bound = a.Address
		h.Addresses = append(h.Addresses, a)
	}
	return h
}

func between(local, remote string) *Topology {
	return &Topology{Local: host(local), Remote: host(remote)}
}

func (t *Topology) pair(i, j int) Pair {
	return Pair{t.Local.Addresses[i].Bound, t.Remote.Addresses[j].Address}
}

// route gives both hosts the same routes, by the index of source and destination.
func (t *Topology) route(f func(from, to int) Route) *Topology {
	for i := range t.Local.Addresses {
		for j := range t.Remote.Addresses {
			p := t.pair(i, j)
			t.Local.Routes[p], t.Remote.Routes[Pair{p.Remote, p.Local}] = f(i, j), f(j, i)
		}
	}
	return t
}

// withoutRules has two default routes at each host, and no source rules.
func withoutRules() *Topology {
	t := between("10.1.0.2/24 10.1.1.2/24", "10.2.0.2/24 10.2.1.2/24")
	t.Remote.Addresses[1].PinnedPort = 9
	return t.route(func(from, _ int) Route { return Route{Egress: "e0", Pinnable: from == 1} })
}

// world runs a Manager on a virtual clock. Failed dials and probes take a second.
type world struct {
	*Topology
	Manager
	works     func(Path) bool
	now, next time.Duration
	rails     []Rail
	started   map[Path]time.Duration
	pending   []pendingProbe
	probed    int
}

type pendingProbe struct {
	Path
	timeout time.Duration
}

func newWorld(t *Topology) *world {
	return &world{Topology: t, works: func(Path) bool { return true }, next: 1, started: make(map[Path]time.Duration)}
}

// run plans only when something has happened or the manager asked for it.
func (w *world) run(d time.Duration) *world {
	for end := w.now + d; w.now < end; w.now += 25 * time.Millisecond {
		before, probes := slices.Clone(w.rails), len(w.pending)
		for i, r := range w.rails {
			if w.works(r.Path) {
				w.rails[i].State = Up
			} else if r.State == Up || w.now > w.started[r.Path]+time.Second {
				w.rails[i].State = Down
			}
		}
		w.pending = slices.DeleteFunc(w.pending, func(p pendingProbe) bool {
			switch {
			case w.works(p.Path):
				w.Probed(w.now, p.Path, Reached)
			case w.now >= p.timeout:
				w.Probed(w.now, p.Path, Failed)
			default:
				return false
			}
			return true
		})
		if slices.Equal(before, w.rails) && probes == len(w.pending) && (w.next == 0 || w.now < w.next) {
			continue
		}
		plan := w.Plan(w.now, w.Topology, w.rails)
		w.next, w.probed = plan.Next, w.probed+len(plan.Probe)
		w.rails = slices.DeleteFunc(w.rails, func(r Rail) bool { return slices.Contains(append(plan.Stop, plan.Gone...), r.Path) })
		if len(plan.Stop) > 0 { // the endpoint plans again when a rail has stopped
			w.next = w.now
		}
		for _, p := range plan.Start {
			w.rails, w.started[p] = append(w.rails, Rail{Path: p}), w.now
		}
		for _, p := range plan.Probe {
			w.pending = append(w.pending, pendingProbe{p, w.now + time.Second})
		}
	}
	return w
}

func (w *world) up() (list []Path) {
	for _, r := range w.rails {
		if r.State == Up {
			list = append(list, r.Path)
		}
	}
	return list
}

// String lists the rails by the indexes of their addresses. A star marks a pinned end, and "!" a rail that is not up.
func (w *world) String() string {
	var list []string
	star, down := map[bool]string{true: "*"}, map[bool]string{true: "!"}
	for _, r := range w.rails {
		l, p := w.ends(r.Pair)
		list = append(list, fmt.Sprintf("%d%s-%d%s%s", slices.Index(w.Local.Addresses, l), star[r.PinLocal],
			slices.Index(w.Remote.Addresses, p), star[r.PinRemote], down[r.State != Up]))
	}
	return strings.Join(sorted(list), " ")
}

func TestPreferredPaths(t *testing.T) {
	sameHost := between("127.0.0.2 127.0.0.1", "127.0.0.3 127.0.0.4")
	sameHost.SameHost = true
	dualStack := between("10.0.0.1/24 fd00::1/64", "10.0.0.2/24 fd00::2/64")
	for _, a := range []*Address{&dualStack.Local.Addresses[1], &dualStack.Remote.Addresses[1]} {
		a.NIC, a.Secondary = "e0", true
	}
	for name, c := range map[string]struct {
		*Topology
		want string
	}{
		"by subnet":  {between("10.0.0.1/24 10.0.1.1/24", "10.0.1.2/24 10.0.0.2/24"), "0-1 1-0"},
		"by address": {between("10.1.1.1/24 10.1.0.1/24", "10.2.0.1/24 10.2.1.1/24"), "0-1 1-0"},
		"by route": {between("10.1.1.1/24 10.1.0.1/24", "10.2.0.1/24 10.2.1.1/24").route(func(_, to int) Route {
			return Route{Egress: fmt.Sprint("e", to)}
		}), "0-0 1-1"},
		"by label":        {between("10.0.0.1/24=x 10.0.1.1/24=y", "10.0.0.2/24=y 10.0.1.2/24=x"), "0-1 1-0"},
		"by family":       {between("10.0.0.1/24 fd00::1/64", "fd01::2/64 10.1.0.2/24"), "0-1 1-0"},
		"pinned":          {withoutRules(), "0-0 1*-1*"},
		"more NICs here":  {between("10.1.0.1/24 10.1.1.1/24 10.1.2.1/24 10.1.3.1/24", "10.2.0.1/24 10.2.1.1/24"), "0-0 1-1 2-0 3-1"},
		"more NICs there": {between("10.0.0.1/24", "10.0.0.2/24 10.0.1.2/24"), "0-0 0-1"},
		"a host name":     {between("10.0.0.1/24 10.0.1.1/24", "gate.example 10.0.0.2/24"), "0-1 1-0"},
		"loopback":        {sameHost, "0-0 1-1"},
		"dual stack":      {dualStack, "0-0"},
	} {
		w := newWorld(c.Topology).run(time.Minute)
		require.Equal(t, c.want, w.String(), name)
		require.Zero(t, w.probed, name)
		require.Zero(t, w.next, "%s: no timer runs", name)
	}
}

func TestAPairIsTriedAlthoughThePeerHasNoRouteBack(t *testing.T) {
	behindNAT := between("192.168.0.2/24 192.168.1.2/24", "10.0.0.2/24 10.0.1.2/24").route(func(_, to int) Route {
		return Route{Egress: fmt.Sprint("e", to)}
	})
	for pair := range behindNAT.Remote.Routes {
		behindNAT.Remote.Routes[pair] = Route{Unreachable: true}
	}
	require.Equal(t, "0-0 1-1", newWorld(behindNAT).run(time.Second).String())
}

func TestASlowFirstDialSetsOffNoProbes(t *testing.T) {
	topology := between("10.1.0.1/24 10.1.1.1/24 10.1.2.1/24", "10.2.0.1/24 10.2.1.1/24 10.2.2.1/24")
	var rails []Rail
	for i, state := range []State{Up, Dialing, Dialing} {
		rails = append(rails, Rail{Pair: topology.pair(i, i), State: state})
	}
	var m Manager
	for now := time.Second; now < 5*time.Second; now += 100 * time.Millisecond {
		plan := m.Plan(now, topology, rails)
		require.Empty(t, slices.Concat(plan.Probe, plan.Start, plan.Stop))
	}
	rails[1].State = Down
	require.NotEmpty(t, m.Plan(5*time.Second, topology, rails).Probe)
}

func TestAddressesThatFitNothing(t *testing.T) {
	for want, a := range map[error]Address{
		errOtherKind: {Kind: "verbs", Address: "10.0.1.2:1"}, errNoAddress: {Kind: "tcp"}, errOtherFamily: {Kind: "tcp", Address: "[fd00::2]:1"},
		errLoopback: {Kind: "tcp", Address: "127.0.0.1:1"}, errLinkLocal: {Kind: "tcp", Address: "169.254.7.7:1"},
		errOtherPlane: {Kind: "tcp", Address: "10.0.1.2:1", Plane: "y"},
	} {
		topology := between("10.0.0.1/24=x", "10.0.0.2/24")
		topology.Remote.Addresses = append(topology.Remote.Addresses, a)
		plan := new(Manager).Plan(0, topology, nil)
		require.Len(t, plan.Start, 1)
		require.Equal(t, []Unpaired{{Pair{Remote: a.Address}, want}}, plan.Unpaired)
	}
	require.Equal(t, "[fe80::2%eth1]:1", Zoned("[fe80::1%eth1]:1", "[fe80::2%enp3s0]:1"))
}

func TestFirstContactDoesNotMatter(t *testing.T) {
	w := newWorld(between("10.1.0.1/24 10.1.1.1/24", "10.2.0.1/24 10.2.1.1/24"))
	w.rails = []Rail{{Pair: w.pair(0, 1), State: Up}}
	require.Equal(t, "0-0 1-1", w.run(time.Second).String())
}

func TestAWorkingNICGetsAnotherPartner(t *testing.T) {
	w := newWorld(between("10.1.0.1/24 10.1.1.1/24", "10.2.0.1/24 10.2.1.1/24")).run(time.Second)
	w.works = func(p Path) bool { return p.Local != "10.1.0.1:1" }
	require.Equal(t, "0-0! 1-0 1-1", w.run(time.Second/2).String())
	require.Less(t, w.run(time.Hour).probed, 200, "probes back off")
}

func TestBlockedPinnedPortFallsBack(t *testing.T) {
	w := newWorld(withoutRules())
	w.works = func(p Path) bool { return !p.PinRemote }
	require.Equal(t, "0-0 1*-1", w.run(3*time.Second).String())
	require.Equal(t, 1, w.Independent(w.up()))
	fixes := w.Fixes(w.up())
	require.Empty(t, fixes.Local)
	require.Contains(t, fixes.Remote[2], "ip rule add from 10.2.1.2 table")
	w.works = func(Path) bool { return true }
	require.Equal(t, "0-0 1*-1*", w.run(3*time.Second).String())
	require.Equal(t, 2, w.Independent(w.up()))
}

func TestSharedNICsAreCounted(t *testing.T) {
	topology := between("10.0.0.1/24 10.0.0.2/24", "10.0.0.3/24 10.0.0.4/24")
	both := []Path{{Pair: topology.pair(0, 0)}, {Pair: topology.pair(1, 1)}}
	require.Equal(t, 2, topology.Independent(both))
	topology.Local.Routes[both[1].Pair] = Route{Egress: "e1", NextHop: topology.Remote.Addresses[0].MAC}
	require.Equal(t, 1, topology.Independent(both), "the other NIC answered ARP")
	require.Equal(t, []string{ARPFix}, topology.Fixes(both).Remote)
	clear(topology.Local.Routes)
	topology.Local.SetLinks(map[string]Link{"e1": Port("e0")})
	require.Equal(t, 1, topology.Independent(both), "a VLAN on the other NIC")
	require.Equal(t, `'e;$(x)'\'''`, shellWord("e;$(x)'"))
}

// Any set of pairs may fail. One that works is in use within 2 s, rails stop moving, and repair restores the first state.
func TestRandomFailures(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		var hosts [2]string
		for h := range hosts {
			for _, i := range r.Perm(1 + r.IntN(8)) {
				hosts[h] += fmt.Sprintf(" 10.%d.%d.1/24", h, i)
			}
		}
		w := newWorld(between(hosts[0], hosts[1])).run(time.Second)
		steady, here, there := w.String(), len(w.Local.Addresses), len(w.Remote.Addresses)
		require.Len(t, w.rails, max(here, there))
		require.Equal(t, min(here, there), w.Independent(w.up()))
		for range 3 {
			alive := make(map[Pair]bool)
			for range r.IntN(here + there) {
				alive[w.pair(r.IntN(here), r.IntN(there))] = true
			}
			w.works = func(p Path) bool { return alive[p.Pair] }
			require.Equal(t, len(alive) > 0, len(w.run(2*time.Second).up()) > 0, "seed %d: %v", seed, w)
			require.Equal(t, w.run(5*time.Second).String(), w.run(2*time.Second).String(), "seed %d", seed)
		}
		w.works = func(Path) bool { return true }
		require.Equal(t, steady, w.run(10*time.Second).String(), "seed %d", seed)
	}
}
