//go:build guest

package endpoint

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/paths"
	"railyard/rail/verbs"
	"railyard/rma"
)

// site is two hosts with two RoCE ports each, on one switch and in the subnet 10.78.0.0/24. Soft-RoCE works in one network namespace only,
// so a host is a range of addresses with a routing table of its own. As on a real host, that table prefers the first NIC.
type site struct{ t *testing.T }

// siteAddresses has the address of each NIC. Its RDMA device has the same name, and its switch port the prefix "to-".
var siteAddresses = map[string]string{"a0": "10.78.0.17", "a1": "10.78.0.18", "b0": "10.78.0.33", "b1": "10.78.0.34"}

const siteRules = `rule VERB pref 30 from 10.78.0.16/28 iif lo lookup 200
rule VERB pref 30 from 10.78.0.32/28 iif lo lookup 201`

func buildSite(t *testing.T) {
	s := site{t}
	s.ip("netns add switch\n%s", strings.ReplaceAll(siteRules, "VERB", "add"))
	t.Cleanup(func() { s.ip("netns del switch\n%s", strings.ReplaceAll(siteRules, "VERB", "del")) })
	s.onSwitch("link add switch up type bridge")
	for nic, address := range siteAddresses {
		s.ip("link add %[1]s mtu 4200 type veth peer name to-%[1]s mtu 4200 netns switch", nic)
		s.onSwitch("link set to-%s up master switch", nic)
		s.set(nic, "accept_local", "1")
		s.set(nic, "arp_ignore", "1")
		s.set(nic, "arp_announce", "2")
		require.NoError(t, os.WriteFile("/proc/sys/net/ipv6/conf/"+nic+"/accept_dad", []byte("0"), 0))
		s.assign(nic, address)
		s.run("", "rdma", "link", "add", nic, "type", "rxe", "netdev", nic)
		t.Cleanup(func() {
			s.run("", "rdma", "link", "del", nic)
			s.ip("link del %s", nic)
		})
	}
	for nic := range siteAddresses {
		eventually(t, "the port is active", func() (bool, any) { return s.port(nic).Usable() == nil, s.port(nic) })
	}
}

func (s site) run(input string, words ...string) {
	s.t.Helper()
	command := exec.Command(words[0], words[1:]...)
	command.Stdin = strings.NewReader(input)
	out, err := command.CombinedOutput()
	require.NoError(s.t, err, "%s", out)
}

func (s site) ip(format string, args ...any) {
	s.t.Helper()
	s.run(fmt.Sprintf(format+"\n", args...), "ip", "-batch", "-")
}

func (s site) onSwitch(format string, args ...any) {
	s.t.Helper()
	s.run(fmt.Sprintf(format+"\n", args...), "ip", "-n", "switch", "-batch", "-")
}

func (s site) set(nic, name, value string) {
	require.NoError(s.t, os.WriteFile("/proc/sys/net/ipv4/conf/"+nic+"/"+name, []byte(value), 0))
}

// assign gives a NIC an address, and its host the route that comes with one.
func (s site) assign(nic, address string) {
	s.ip("link set %[1]s up\naddr add %[2]s/24 dev %[1]s noprefixroute\nroute replace 10.78.0.0/24 dev %[1]s table %[3]d metric %[4]c",
		nic, address, 200+nic[0]-'a', nic[1])
}

// unassign removes a NIC's address. When the test ends, the NIC has that address again, and no other.
func (s site) unassign(nic string) {
	s.ip("addr del %s/24 dev %s", siteAddresses[nic], nic)
	s.t.Cleanup(func() {
		s.ip("addr flush dev %s scope global", nic)
		s.assign(nic, siteAddresses[nic])
	})
}

func (s site) port(nic string) verbs.Port {
	p, err := verbs.Find(nic, 1)
	require.NoError(s.t, err)
	return p
}

// start starts a node on both ports of host "a" or "b".
func (s site) start(host string, changes ...func(*Config)) *peer {
	g := &ground{kinds: map[string]rail.Kind{rail.KindVerbs: verbs.New(verbs.Config{})}}
	return launch(s.t, g, []rail.Binding{rail.Verbs(host+"0", 1), rail.Verbs(host+"1", 1)}, changes...)
}

// awaitRail waits until a rail with an address at either end receives through its queue pair.
func (s site) awaitRail(e *Endpoint, address string) {
	s.t.Helper()
	before := e.Rails()
	eventually(s.t, "a rail works at "+address, func() (bool, any) {
		return slices.ContainsFunc(e.Rails(), func(r rail.Status) bool {
			silent := slices.ContainsFunc(before, func(old rail.Status) bool { return old.ID == r.ID && old.BytesIn == r.BytesIn })
			return r.RoundTrip > 0 && !silent && (r.State == rail.Up || r.State == rail.Probation) &&
				(paths.IP(r.Local).String() == address || paths.IP(r.Remote).String() == address)
		}), e.Rails()
	})
}

func (s site) awaitPaths(e *Endpoint, n int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprint(n, " paths are independent"), func() (bool, any) { return e.IndependentPaths() == n, e.Rails() })
}

func (s site) load(e *Endpoint, to *peer) *puts {
	return startPuts(s.t, e, to, putSpec{workers: 1, largest: 32 << 10, pause: 100 * time.Millisecond})
}

func (p *puts) awaitMore() {
	p.t.Helper()
	want := p.done.Load() + 3
	eventually(p.t, "puts complete", func() (bool, any) { return p.done.Load() >= want, p.e.Rails() })
}

// The subtests share the site, which takes an emulated CPU long to build. Each restores what it changes.
func TestGuestSite(t *testing.T) {
	buildSite(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, site)
	}{
		{"weak ARP", testWeakARPWarns}, {"check", testCheckNamesTheCause}, {"late address", testAddressesComeLate},
		{"renumbering", testPortsAreRenumbered}, {"another index", testAnAddressReturnsAtAnotherIndex}, {"cables", testEachCableOut},
		{"direct cables", testDirectCables},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, site{t}) })
	}
}

func testEachCableOut(t *testing.T, s site) {
	b, a := s.start("b"), s.start("a")
	e := connectTo(t, a, b.Address())
	load := s.load(e, b)
	s.awaitPaths(e, 2)
	for _, nics := range [][2]string{{"a0", "a1"}, {"b0", "b1"}, {"a1", "a0"}, {"b1", "b0"}} {
		out, healthy := nics[0], nics[1]
		t.Log("the cable of", out)
		s.onSwitch("link set to-%s down", out)
		s.awaitPaths(e, 1)
		load.awaitMore()

		// Without RoCE packets every queue pair fails, so the healthy port has to connect again.
		rejoins := len(a.events.of(rail.RailRejoined))
		allow := s.dropRoCE(healthy)
		eventually(t, "a rail reconnects", func() (bool, any) { return len(a.events.of(rail.RailRejoined)) > rejoins, e.Rails() })
		allow()
		load.awaitMore()

		newcomer := s.start("a")
		key := b.register(t, 8<<10, rma.RemoteWrite).Key()
		require.NoError(t, connectTo(t, newcomer, b.Listening()[healthy[1]-'0'].Address).Put(t.Context(), key, 0, make([]byte, 8<<10)))
		newcomer.leave(t, patience)

		s.onSwitch("link set to-%s up", out)
		s.awaitRail(e, siteAddresses[out])
		s.awaitPaths(e, 2)
	}
	load.finish()
	require.Empty(t, a.downCauses())
}

// dropRoCE drops the packets to UDP port 4791 that arrive on a NIC.
func (s site) dropRoCE(nic string) (allow func()) {
	rule := func(verb string) {
		s.run("", "iptables", "-w", verb, "INPUT", "-i", nic, "-p", "udp", "--dport", "4791", "-j", "DROP")
	}
	rule("-I")
	return func() { rule("-D") }
}

func testWeakARPWarns(t *testing.T, s site) {
	require.Empty(t, s.start("a").nics.Snapshot().Warnings())
	s.set("a0", "arp_ignore", "0")
	defer s.set("a0", "arp_ignore", "1")
	require.Contains(t, fmt.Sprint(s.start("a").nics.Snapshot().Warnings()), "a0, a1 are all in subnet 10.78.0.0/24")
}

func testAddressesComeLate(t *testing.T, s site) {
	s.unassign("a1")
	s.unassign("b1")
	b, a := s.start("b"), s.start("a")
	require.Equal(t, "b1", paths.IP(b.Listening()[1].Address).Zone(), "the port starts at its link-local address")
	e := connectTo(t, a, b.Address())
	load := s.load(e, b)
	load.awaitMore()
	s.assign("b1", siteAddresses["b1"])
	load.awaitMore() // the link-local rail remains the only independent one
	s.assign("a1", siteAddresses["a1"])
	s.awaitRail(e, siteAddresses["b1"])
	s.awaitRail(e, siteAddresses["a1"])
	s.awaitPaths(e, 2)
	load.finish()
}

func testPortsAreRenumbered(t *testing.T, s site) {
	b, a := s.start("b"), s.start("a")
	e := connectTo(t, a, b.Address())
	load := s.load(e, b)
	s.awaitPaths(e, 2)
	for _, move := range [][2]string{{"b1", "10.78.0.44"}, {"a0", "10.78.0.27"}} {
		s.unassign(move[0])
		s.assign(move[0], move[1])
		s.awaitRail(e, move[1])
		s.awaitPaths(e, 2)
		load.awaitMore()
	}
	load.finish()
}

// A rail that was configured with an index stays with the address that the index stood for.
func testAnAddressReturnsAtAnotherIndex(t *testing.T, s site) {
	index := s.port("b0").GIDIndex
	b := s.start("b", func(c *Config) {
		c.Bindings = []rail.Binding{rail.Verbs("b0", 1, rail.WithFabric(rail.Fabric{GID: fmt.Sprint(index)}))}
	})
	s.unassign("b0")
	s.ip("addr add 10.79.0.1/24 dev b0")
	s.assign("b0", siteAddresses["b0"])
	eventually(t, "the other address has the index", func() (bool, any) {
		p := s.port("b0")
		return p.GIDIndex == index && p.GID[13] == 79, p
	})
	load := s.load(connectTo(t, s.start("a"), b.Address()), b)
	load.awaitMore()
	load.finish()
}

func testCheckNamesTheCause(t *testing.T, s site) {
	b, a := s.start("b"), s.start("a")
	e := connectTo(t, a, b.Address())
	s.awaitPaths(e, 2)
	check := func(reachable bool, cause string) {
		t.Helper()
		report, err := e.CheckPaths(t.Context())
		require.NoError(t, err)
		require.Len(t, report.Pairs, 4)
		require.Equal(t, cause == "", report.Redundant, "%+v", report)
		for _, p := range report.Pairs {
			if cause == "" || paths.IP(p.Remote.Address).String() != siteAddresses["b1"] {
				require.Equal(t, RDMAPassed, p.RDMA, "%+v", p)
				continue
			}
			require.Contains(t, p.Error, cause)
			require.Equal(t, reachable, p.Reachable)
			require.False(t, p.FullSize)
		}
	}
	check(true, "")
	allow := s.dropRoCE("b1")
	check(false, "UDP port 4791")
	allow()
	s.onSwitch("link set to-b1 mtu 4100") // enough for the payload, and not for its headers
	defer s.onSwitch("link set to-b1 mtu 4200")
	check(true, "the same MTU")
}

// Two cables join a0 to b1, and a1 to b0. With Linux's default for ARP, TCP also connects the other two pairs, which are the preferred ones.
func testDirectCables(t *testing.T, s site) {
	s.onSwitch("link add cable up type bridge\nlink set to-a1 master cable\nlink set to-b0 master cable")
	defer s.onSwitch("link set to-a1 master switch\nlink set to-b0 master switch\nlink del cable")
	for nic := range siteAddresses {
		s.set(nic, "arp_ignore", "0")
		defer s.set(nic, "arp_ignore", "1")
	}
	const flush = "neigh flush to 10.78.0.0/24"
	s.ip(flush)
	defer s.ip(flush)
	b := s.start("b")
	for _, ports := range []int{2, 1} {
		a := s.start("a", func(c *Config) { c.Bindings = c.Bindings[:ports] })
		e := connectTo(t, a, b.Address())
		s.awaitPaths(e, ports)
		failures := len(a.events.of(rail.RailDown))
		load := s.load(e, b)
		for range 10 {
			load.awaitMore()
			require.LessOrEqual(t, e.IndependentPaths(), ports)
		}
		load.finish()
		s.awaitPaths(e, ports)
		for _, event := range a.events.of(rail.RailDown)[failures:] {
			cabled := (paths.IP(event.Local).String() == siteAddresses["a0"]) == (paths.IP(event.Remote).String() == siteAddresses["b1"])
			require.False(t, cabled, "a working rail was dropped: %v", event)
		}
		t.Logf("a client with %d ports: %d puts, %d rails lost meanwhile", ports, load.done.Load(), len(a.events.of(rail.RailDown))-failures)
		a.leave(t, patience)
	}
}
