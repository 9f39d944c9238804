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
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// site is five hosts, each with a NIC on each of two switches.
type site struct {
	t         *testing.T
	hosts     [members]*lab.Namespace
	switches  [2]*lab.Namespace
	processes [members]*nodeproc.Process
	authority *certs.Authority
	store     string
	log       *os.File

	mu        sync.Mutex
	confirmed map[result]bool
	failures  []string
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
	s := &site{t: t, store: t.TempDir(), confirmed: make(map[result]bool)}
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
		require.NoError(t, device.Netlink().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0"}}))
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

func (s *site) start(i int) {
	leaf, err := s.authority.Issue(certs.Request{Names: []string{host(i, 0), host(i, 1)}})
	require.NoError(s.t, err)
	p, err := nodeproc.Start(s.t.Context(), settings{Index: i, Store: s.store, Authority: s.authority.PEM(), Cert: leaf.CertPEM, Key: leaf.Key},
		nodeproc.Options{Within: s.hosts[i].Do, Stderr: s.log, Listeners: []nodeproc.Listener{callEvent.Listen(s.count)}})
	require.NoError(s.t, err)
	s.t.Cleanup(p.Kill)
	s.processes[i] = p
}

// restart starts a member, and its load once all agree.
func (s *site) restart(i int) {
	s.start(i)
	s.awaitAll()
	s.command(i, loadCommand)
}

func (s *site) command(i int, command nodeproc.Command[nodeproc.None, nodeproc.None]) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	_, err := command.Call(ctx, s.processes[i], nodeproc.None{})
	require.NoError(s.t, err)
}

func (s *site) count(r result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.Error != "":
		s.failures = append(s.failures, r.Error)
	case s.confirmed[r]:
		s.t.Errorf("grain %d has confirmed the value %d twice", r.Grain, r.Value)
	default:
		s.confirmed[r] = true
	}
}

// report logs the end of a step, and returns the calls that have failed in it.
func (s *site) report(step string) (failures []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	failures, s.failures = s.failures, nil
	s.t.Logf("%s: %d calls failed; %d confirmed so far", step, len(failures), len(s.confirmed))
	return failures
}

func (s *site) state(i int) snapshot.Cluster {
	state, err := stateCommand.Call(s.t.Context(), s.processes[i], nodeproc.None{})
	require.NoError(s.t, err)
	return state
}

func (s *site) awaitAll() {
	for i := range members {
		for began := time.Now(); s.state(i).Answering < members; time.Sleep(20 * time.Millisecond) {
			require.Less(s.t, time.Since(began), patience, "member %d has %+v", i, s.state(i))
		}
	}
}

func TestFiveMembersUnderFaults(t *testing.T) {
	testenv.SkipBelow(t, testenv.Release)
	if rootless != nil {
		t.Skip(rootless)
	}
	s := newSite(t)
	for i := range members {
		s.start(i)
	}
	s.awaitAll()
	for i := range members {
		s.command(i, loadCommand)
	}
	s.failSwitches()
	s.restartAll()
	s.killOne()
	s.pauseOne()
}

func (s *site) failSwitches() {
	for nic, device := range s.switches {
		for _, failed := range []bool{true, false} {
			time.Sleep(3 * time.Second)
			for i := range members {
				require.NoError(s.t, device.Drop(fmt.Sprint("p", i), failed))
			}
			time.Sleep(7 * time.Second)
		}
		require.Empty(s.t, s.report(fmt.Sprint("switch ", nic, " fails silently for 10 s")))
	}
	for i := range members {
		require.Equal(s.t, snapshot.Cluster{Name: "lab", Members: members, Quorum: 3, Answering: members, HasQuorum: true}, s.state(i))
	}
	require.Contains(s.t, s.logged(), "rail failed", "the switches have not failed")
}

func (s *site) restartAll() {
	for i := range members {
		require.NoError(s.t, s.processes[i].Stop(s.t.Context()))
		s.restart(i)
	}
	require.Empty(s.t, s.report("rolling restart"))
	require.NotContains(s.t, s.logged(), "level=ERROR")
	require.NotContains(s.t, s.logged(), "member removed")
}

func (s *site) killOne() {
	began := time.Now()
	s.processes[1].Kill()
	s.command(0, sweepCommand)
	took := time.Since(began)
	s.report(fmt.Sprint("all grains answer ", took.Round(10*time.Millisecond), " after a kill"))
	require.Less(s.t, took, 10*time.Second)
	s.restart(1)
}

// pauseOne relies on count, which notices an increment that overwrites another.
func (s *site) pauseOne() {
	s.command(2, sweepCommand)
	resume := time.After(12 * time.Second)
	require.NoError(s.t, s.processes[2].Pause())
	s.command(0, sweepCommand)
	<-resume
	require.NoError(s.t, s.processes[2].Resume())
	s.command(2, sweepCommand)
	s.awaitAll()
	s.command(0, sweepCommand)
	require.EqualValues(s.t, 1, s.state(2).QuorumLosses)
	s.report("a member is stopped for 12 s")
}
