//go:build !race

package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"railyard/internal/support/certs"
	"railyard/internal/support/testenv"
	"railyard/snapshot"
	"railyard/test/internal/counters"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// hosts is how many a site has. Most tests use only the first five.
const hosts = 8

// site is some hosts, each with a NIC on each of two switches.
type site struct {
	t         *testing.T
	hosts     [hosts]*lab.Namespace
	switches  [2]*lab.Namespace
	processes [hosts]*nodeproc.Process
	authority *certs.Authority
	store     string
	log       *os.File
	// programs has the file of each member that runs another build.
	programs [hosts]string
	// seeds and quorum are the settings of the processes that start from now on.
	seeds  []int
	quorum int
	// loaded is how many counters get calls.
	loaded int

	mu        sync.Mutex
	confirmed map[increment]bool
	step      step
}

// step is what the application has seen in a part of a test.
type step struct {
	calls, overlaps int
	failures        []string
	slowest         time.Duration
}

func (s *site) namespace() *lab.Namespace {
	n, err := lab.NewNamespace()
	require.NoError(s.t, err)
	s.t.Cleanup(func() { assert.NoError(s.t, n.Close()) })
	s.up(n, "lo")
	return n
}

func (s *site) up(n *lab.Namespace, name string) netlink.Link {
	link, err := n.Netlink().LinkByName(name)
	require.NoError(s.t, err)
	require.NoError(s.t, n.Netlink().LinkSetUp(link))
	return link
}

func newSite(t *testing.T) *site {
	testenv.SkipBelow(t, testenv.Release)
	if rootless != nil {
		t.Skip(rootless)
	}
	s := &site{t: t, store: t.TempDir(), confirmed: make(map[increment]bool), seeds: []int{0, 1, 2}, quorum: members/2 + 1}
	var err error
	s.authority, err = certs.New("lab")
	require.NoError(t, err)
	s.log, err = os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() {
		if assert.NoError(t, s.log.Close()); t.Failed() {
			t.Log(s.logged())
		}
	})
	for i := range s.hosts {
		s.hosts[i] = s.namespace()
	}
	for nic := range s.switches {
		device := s.namespace()
		s.switches[nic] = device
		require.NoError(t, device.Netlink().LinkAdd(&netlink.Bridge{Name: "br0"}))
		bridge := s.up(device, "br0")
		for i, h := range s.hosts {
			name, port := fmt.Sprint("eth", nic), fmt.Sprint("p", i)
			require.NoError(t, h.Connect(name, device, port))
			require.NoError(t, device.Netlink().LinkSetMaster(s.up(device, port), bridge))
			address, err := netlink.ParseAddr(host(i, nic) + "/24")
			require.NoError(t, err)
			require.NoError(t, h.Netlink().AddrAdd(s.up(h, name), address))
		}
	}
	return s
}

func (s *site) logged() string {
	text, err := os.ReadFile(s.log.Name())
	require.NoError(s.t, err)
	return string(text)
}

// run starts a process on a member's host.
func (s *site) run(i, clientPort int) *nodeproc.Process {
	return s.runWith(s.programs[i], settings{Index: i, ClientPort: clientPort, Store: s.store})
}

func (s *site) runWith(program string, own settings) *nodeproc.Process {
	i := own.Index
	leaf, err := s.authority.Issue(certs.Request{Names: []string{host(i, 0), host(i, 1)}})
	require.NoError(s.t, err)
	own.Authority = s.authority.PEM()
	own.Cert = leaf.CertPEM
	own.Key = leaf.Key
	own.Seeds, own.Quorum = s.seeds, s.quorum
	p, err := nodeproc.Start(s.t.Context(), own,
		nodeproc.Options{Within: s.hosts[i].Do, Program: program, Stderr: s.log, Listeners: []nodeproc.Listener{callEvent.Listen(s.count)}})
	require.NoError(s.t, err)
	s.t.Cleanup(p.Kill)
	return p
}

// startAll starts the members, and then calls to the counters below that number.
func (s *site) startAll(loaded int) {
	for i := range members {
		s.processes[i] = s.run(i, 0)
	}
	s.awaitAll()
	s.setLoad(loaded)
}

func (s *site) setLoad(loaded int) {
	s.loaded = loaded
	for _, i := range s.running() {
		s.command(s.processes[i], loadCommand, loaded)
	}
	time.Sleep(time.Second)
}

// restart starts a member, and its load once all agree.
func (s *site) restart(i int) {
	s.processes[i] = s.run(i, 0)
	s.awaitAll()
	s.command(s.processes[i], loadCommand, s.loaded)
}

func (s *site) command(p *nodeproc.Process, command nodeproc.Command[int, nodeproc.None], below int) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*patience)
	defer cancel()
	_, err := command.Call(ctx, p, below)
	require.NoError(s.t, err)
}

// sweep returns when each counter that gets calls, and so each that it calls, has answered a member.
func (s *site) sweep(i int) { s.command(s.processes[i], sweepCommand, s.loaded) }

// unplug silently drops a member's traffic on one switch, or ends that.
func (s *site) unplug(i, nic int, dropped bool) {
	require.NoError(s.t, s.switches[nic].Drop(fmt.Sprint("p", i), dropped))
}

func (s *site) count(r result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.step.calls++
	s.step.slowest = max(s.step.slowest, r.Took.Round(time.Millisecond))
	switch {
	case r.Error != "":
		s.step.failures = append(s.step.failures, r.Error)
	case s.confirmed[r.increment]:
		s.t.Errorf("grain %d has confirmed the value %d twice", r.Grain, r.Value)
	default:
		s.confirmed[r.increment] = true
	}
}

// report logs and returns what has happened since its last call.
func (s *site) report(name string) step {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := s.step
	s.step = step{}
	var err error
	seen.overlaps, err = counters.TakeOverlaps(s.store)
	require.NoError(s.t, err)
	s.t.Logf("%s: %d of %d calls failed, the slowest took %v, and %d grains ran twice",
		name, len(seen.failures), seen.calls, seen.slowest, seen.overlaps)
	return seen
}

// requireUnnoticed ends a step in which no call may fail.
func (s *site) requireUnnoticed(name string) {
	seen := s.report(name)
	require.Empty(s.t, seen.failures)
	require.Zero(s.t, seen.overlaps)
}

func (s *site) state(i int) snapshot.Cluster {
	state, err := stateCommand.Call(s.t.Context(), s.processes[i], nodeproc.None{})
	require.NoError(s.t, err)
	return state
}

// running returns the hosts that have a member.
func (s *site) running() (all []int) {
	for i, p := range s.processes {
		if p != nil {
			all = append(all, i)
		}
	}
	return all
}

func (s *site) awaitAll() {
	all := s.running()
	for _, i := range all {
		for began := time.Now(); s.state(i).Answering < len(all); time.Sleep(20 * time.Millisecond) {
			require.Less(s.t, time.Since(began), patience, "member %d has %+v", i, s.state(i))
		}
	}
}
