//go:build fakehca

package fakehca

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
)

func (p *pair) awaitPaths(n int) {
	p.t.Helper()
	eventually(p.t, fmt.Sprint(n, " paths are independent"), func() bool { return p.IndependentPaths() == n })
}

func TestCrossedCablesAreFoundAndKept(t *testing.T) {
	s := site{network: oneSubnet, noRDMA: []link{{0, 1}, {2, 3}}, working: []link{{0, 3}, {2, 1}}}
	s.check(t, actors.Config{}, patience)
}

func TestDeadPortRestsUntilItWorks(t *testing.T) {
	oneSubnet.build(t)
	plugIn := device(3).set(t, "unplugged", 1)
	p := oneSubnet.connect(t, actors.Config{})
	dead := func() (s rail.Status) {
		for _, r := range p.Rails() {
			if linkOf(r) == (link{2, 3}) {
				s = r
			}
		}
		return s
	}
	eventually(t, "the rail has failed", func() bool { return dead().Restarts > 0 })
	tries := device(3).since("create_qp.calls")
	eventually(t, "the port has been tried again", func() bool {
		require.LessOrEqual(t, p.IndependentPaths(), 1)
		return tries() >= 9
	})
	require.LessOrEqual(t, dead().Restarts, uint64(2), "only a redial that was under way may follow the first failure")
	require.Contains(t, dead().Reason, "no RDMA packet")
	plugIn()
	p.awaitPaths(2)
	p.awaitWrites(p.b.register(t, make([]byte, 4*mib), readWrite).Key(), make([]byte, 4*mib), 3)
}

func TestHandshakesDoNotHideAnOutage(t *testing.T) {
	p := connect(t, actors.Config{OutageLimit: 2 * time.Second}, 1)
	key := p.b.register(t, make([]byte, kib), readWrite).Key()
	device(1).set(t, "unplugged", 1)
	require.ErrorIs(t, p.Put(deadline(t), key, 0, make([]byte, kib)), rma.ErrEndpointDown)
}

func TestRailOutlivesTheCableOfItsSetup(t *testing.T) {
	n := network{ports: [2]int{2, 2}, weakARP: true, filter: [2]bool{true, true}}
	n.build(t)
	p := n.connect(t, actors.Config{Health: steady.Health})
	eventually(t, "the second ports have a rail", func() bool {
		return slices.ContainsFunc(p.Rails(), func(r rail.Status) bool { return linkOf(r) == link{2, 3} && r.RoundTrip > 0 })
	})
	p.awaitPaths(2)
	shell(t, "ip -n switch link set cable0 down")
	device(0).set(t, "unplugged", 1)
	p.roundTrip(p.b.register(t, make([]byte, 4*mib), readWrite).Key(), filled(4*mib, 1), make([]byte, 4*mib))
}

func TestCheckAdvisesOnlyOnPairsThatShouldConnect(t *testing.T) {
	s := site{network: network{ports: [2]int{2, 2}, planes: true}, noRDMA: []link{{0, 3}, {2, 1}}}
	s.build(t)
	p := s.connect(t, actors.Config{})
	p.awaitPaths(2)
	check := func(second string) {
		report, err := p.CheckPaths(deadline(t))
		require.NoError(t, err)
		require.Len(t, report.Pairs, 4)
		require.Equal(t, endpoint.RDMAPassed, report.Pairs[0].RDMA)
		require.Equal(t, endpoint.SurplusPair, report.Pairs[1].Error)
		require.Equal(t, endpoint.SurplusPair, report.Pairs[2].Error)
		require.Regexp(t, second, report.Pairs[3].Error)
	}
	check("^$")
	link{2, 3}.dropRDMA(t)
	check("UDP port 4791")
}

// As with a bond over two adapters, the address stays on its NIC, and only its GID moves.
func TestSessionFollowsAnAddressToAnotherPort(t *testing.T) {
	for name, options := range map[string][]rail.BindingOption{"fixed TCP port": {rail.WiredAt(7400)}, "random TCP port": nil} {
		t.Run(name, func(t *testing.T) {
			n := network{ports: [2]int{1, 1}}
			n.build(t)
			device(3).setGID(t, "::")
			p := connectRails(t, actors.Config{}, []rail.Binding{device(0).rail()},
				[]rail.Binding{device(1).rail(options...), device(3).rail(options...)})
			key := p.b.register(t, make([]byte, mib), readWrite).Key()
			for _, move := range [][2]device{{1, 3}, {3, 1}} {
				plugIn := move[0].set(t, "unplugged", 1)
				move[0].setGID(t, "::")
				move[1].setGID(t, n.address(1))
				p.awaitWrites(key, make([]byte, mib), move[1])
				require.NoError(t, start(t, actors.Config{}, device(0).rail()).ping(p.b), "the node has kept its address")
				plugIn()
			}
		})
	}
}

func TestRoutableAddressComesBeforeASelfAssignedOne(t *testing.T) {
	const dir = "/sys/class/infiniband/fake1/ports/1/"
	shell(t, "ip address add 169.254.8.1/16 dev lo; cd %s; for f in gids gid_attrs/types gid_attrs/ndevs; do cp $f/0 $f/1; done", dir)
	t.Cleanup(func() {
		shell(t, "ip address del 169.254.8.1/16 dev lo")
		require.NoError(t, os.Remove(dir+"gids/1"))
	})
	device(1).setGID(t, "169.254.8.1")
	port, err := verbs.Find("fake1", 1)
	require.NoError(t, err)
	require.Equal(t, 1, port.GIDIndex)
}
