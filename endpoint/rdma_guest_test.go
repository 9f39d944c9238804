//go:build guest

package endpoint

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
)

// In the virtual machine that test/lab/rdma boots, the tests run over verbs, with rail N between rxeN and rxeNb. All tests share and cut
// these rails, so they run one at a time.
func init() {
	together, breath, scale = "1", 5*time.Millisecond, 4
	mainKinds, streamKinds, cardKinds, oneSidedKind = []string{rail.KindVerbs}, nil, nil, rail.KindVerbs
	grounds[rail.KindVerbs] = func(t testing.TB, g *ground, rails int) {
		g.kinds[rail.KindVerbs] = verbs.New(verbs.Config{})
		for i := range rails {
			g.near = append(g.near, rail.Verbs(fmt.Sprintf("rxe%d", i), 1))
			g.far = append(g.far, rail.Verbs(fmt.Sprintf("rxe%db", i), 1))
			g.cables = append(g.cables, newGuestCable(t, i))
		}
	}
}

// guestCable is the link between the two NICs of a rail in the virtual machine. It injects the same faults as test/lab/rdma/guest-rails, but
// by netlink, because starting a program would take longer than a failover.
type guestCable struct {
	t    testing.TB
	ends [2]nicEnd // indexed by the sending end: forth, then back
}

// nicEnd is a NIC with its routes and neighbor entries, which the kernel forgets when the NIC goes down.
type nicEnd struct {
	link   netlink.Link
	routes []netlink.Route
	peers  []netlink.Neigh
	shaped bool
}

func newGuestCable(t testing.TB, n int) *guestCable {
	c := &guestCable{t: t}
	for i, name := range []string{"a", "b"} {
		e := &c.ends[i]
		var err error
		e.link, err = netlink.LinkByName(fmt.Sprint("rail", n, name))
		require.NoError(t, err)
		index := e.link.Attrs().Index
		all, err := netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{LinkIndex: index}, netlink.RT_FILTER_OIF|netlink.RT_FILTER_TABLE)
		require.NoError(t, err)
		for _, r := range all {
			if r.Table < 250 { // higher tables are the kernel's own
				e.routes = append(e.routes, r)
			}
		}
		e.peers, err = netlink.NeighList(index, netlink.FAMILY_V4)
		require.NoError(t, err)
		e.peers = slices.DeleteFunc(e.peers, func(n netlink.Neigh) bool { return len(n.HardwareAddr) == 0 }) // unresolved
		require.NotEmpty(t, e.routes)
		require.NotEmpty(t, e.peers)
	}
	return c
}

// toward returns the ends that send in a direction.
func (c *guestCable) toward(d way) []nicEnd {
	switch d {
	case forth:
		return c.ends[:1]
	case back:
		return c.ends[1:]
	default:
		return c.ends[:]
	}
}

// Reset takes the link down and up again, which is the only way to break both ends of a queue pair.
func (c *guestCable) Reset() {
	c.Cut()
	c.Heal()
}

// BlackHole sends all packets to a MAC address that does not exist.
func (c *guestCable) BlackHole(d way) {
	for _, e := range c.toward(d) {
		for _, p := range e.peers {
			p.HardwareAddr = append(p.HardwareAddr[:5:5], 0xff)
			assert.NoError(c.t, netlink.NeighSet(&p))
		}
	}
}

// Slow limits a direction to rate bytes per second.
func (c *guestCable) Slow(d way, rate int) { c.shape(d, netlink.NetemQdiscAttrs{Rate64: uint64(rate)}) }

func (c *guestCable) shape(d way, how netlink.NetemQdiscAttrs) {
	how.Limit = 1 << 16 // packets
	ends := c.toward(d)
	for i := range ends {
		assert.NoError(c.t, netlink.QdiscReplace(netlink.NewNetem(rootOf(ends[i].link), how)))
		ends[i].shaped = true
	}
}

func rootOf(l netlink.Link) netlink.QdiscAttrs {
	return netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT}
}

// Cut takes one end's link down, so that both lose their carrier.
func (c *guestCable) Cut() { assert.NoError(c.t, netlink.LinkSetDown(c.ends[0].link)) }

func (c *guestCable) Heal() {
	for i := range c.ends {
		e := &c.ends[i]
		if e.shaped {
			assert.NoError(c.t, netlink.QdiscDel(netlink.NewNetem(rootOf(e.link), netlink.NetemQdiscAttrs{})))
			e.shaped = false
		}
		assert.NoError(c.t, netlink.LinkSetUp(e.link))
	}
	for _, e := range c.ends {
		for _, r := range e.routes {
			assert.NoError(c.t, netlink.RouteReplace(&r))
		}
		for _, p := range e.peers {
			assert.NoError(c.t, netlink.NeighSet(&p))
		}
	}
}

// Hold delays packets in the forward direction. Those that are already queued keep their departure time.
func (c *guestCable) Hold(d time.Duration) {
	c.shape(forth, netlink.NetemQdiscAttrs{Rate64: lateRate, Latency: uint32(d.Microseconds())})
}

// Held returns how many bytes are queued in the forward direction.
func (c *guestCable) Held() uint64 {
	list, err := netlink.QdiscList(c.ends[0].link)
	assert.NoError(c.t, err)
	for _, q := range list {
		if a := q.Attrs(); a.Parent == netlink.HANDLE_ROOT && a.Statistics != nil {
			return uint64(a.Statistics.Queue.Backlog)
		}
	}
	return 0
}

// Sent returns how many bytes have been sent in one direction.
func (c *guestCable) Sent(d way) uint64 {
	link, err := netlink.LinkByIndex(c.toward(d)[0].link.Attrs().Index)
	require.NoError(c.t, err)
	return link.Attrs().Statistics.TxBytes
}

// The late-write test for RDMA. The link delays an HCA's writes until they have been repeated on another rail and overwritten with newer
// data. Their queue pair is gone by then, so none of them lands.
func TestGuestNoLateWrite(t *testing.T) {
	const latency, packet = 2 * time.Second, 4096
	bd := newBed(t, rail.KindVerbs, bedSpec{both: func(c *Config) {
		withoutBackoff(t)(c)
		c.Session = session.Config{MinChunk: lateChunk, MaxChunk: lateChunk}
	}})
	region := bd.b.register(t, latePuts*lateSize, rma.RemoteWrite)
	late, cuts := uint64(0), 0
	for round, want := 0, uint64(sized(100, 1000)); cuts < sized(2, 20) || late < want; round++ {
		require.Less(t, round, 100, "only %d packets were late, in %d cuts", late, cuts)
		k := round % len(bd.cables)
		c := bd.cables[k].(*guestCable)
		for _, c := range bd.cables {
			c.Slow(forth, lateRate)
		}
		ops := bd.startAll(region, hash(fmt.Sprint("old", round)))
		eventually(t, "the rail has chunks in flight, or had none", func() (bool, any) {
			r := bd.ab.Rails()[k]
			return r.BytesInFlight > 4*lateChunk || ops[len(ops)-1].Finished(), r
		})
		c.Hold(latency)
		bd.waitAll(ops)
		newer := hash(fmt.Sprint("new", round))
		bd.waitAll(bd.startAll(region, newer))
		// A cut when the rail has nothing left to send delays nothing, so it does not count.
		if held := c.Held() / packet; held > 0 {
			late += held
			cuts++
		}
		c.Hold(0)
		eventually(t, "what was held has come", func() (bool, any) { return c.Held() == 0, c.Held() })
		bd.unchanged(region, newer)
		bd.allUp()
	}
	t.Logf("%d packets came late, in %d cuts", late, cuts)
	bd.nobodyDown()
}
