package node

import (
	"bytes"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/control"
	"railyard/internal/support/ports"
	"railyard/internal/support/testenv"
)

// newExclusiveTrio returns nodes whose second NBD address is one of TCP.
func newExclusiveTrio(t *testing.T) *trio {
	return newTrio(t, func(c *Config) {
		free, err := ports.Free(1)
		require.NoError(t, err)
		c.Exclusive, c.NBD = true, append(c.NBD, free[0].String())
	})
}

// queue is a newcomer that writes more at once than a node reads ahead.
type queue struct {
	conn    net.Conn
	client  *client.Client
	results chan error
}

// enqueue connects to an NBD address of a node and starts the writes. It returns when they have expired at the primary, or one has ended.
func (x *trio) enqueue(i, address int, writes []client.Request) *queue {
	network, to := "tcp", x.configs[i].NBD[address]
	if path, ok := strings.CutPrefix(to, "unix:"); ok {
		network, to = "unix", path
	}
	conn, err := net.Dial(network, to)
	require.NoError(x.t, err)
	c, err := client.Attach(x.t.Context(), conn, "v")
	require.NoError(x.t, err)
	x.t.Cleanup(c.Close)
	q := &queue{conn, c, make(chan error, len(writes))}
	for _, w := range writes {
		go func() { q.results <- c.Do(x.t.Context(), w) }()
	}
	expired := func(c clients.Client) bool { // another node's entry may be an outdated one of the holder's first write
		return c.Node == x.configs[i].Rails[0] && c.Waited > 3*clients.MaxAge
	}
	require.Eventually(x.t, func() bool { return len(q.results) > 0 || slices.ContainsFunc(x.nodes[i].clients.List(), expired) }, limit, beat)
	return q
}

// departure is a way in which a newcomer waits and leaves.
type departure struct {
	node, address  int // the first counts from the primary
	count, size    int
	says, handover bool // it sends NBD_CMD_DISC; the primary changes after it has left
}

// depart lets a newcomer leave, and then the holder. It reports false if the newcomer did not wait until it left: on a starved machine the
// holder's node can be silent for long enough to lose the right to write.
func (x *trio) depart(d departure) bool {
	held := random(1, 64<<10)
	p := x.primary(3)
	holder, at := x.connect((p+2)%3), (p+d.node)%3
	defer holder.Close()
	require.NoError(x.t, holder.Do(x.t.Context(), client.Request{Command: client.Write, Data: held}), "%+v", d)
	q := x.enqueue(at, d.address, slices.Repeat([]client.Request{{Command: client.Write, Data: random(2, d.size)}}, d.count))
	waited := len(q.results) == 0
	if d.says {
		q.client.Close()
	} else {
		require.NoError(x.t, q.conn.Close())
	}
	time.Sleep(2 * clients.MaxAge) // the guarantee begins a second later
	before := make([]byte, len(held))
	x.ask(p, client.Request{Command: client.Read, Data: before})
	if d.handover {
		require.Equal(x.t, control.OK, x.nodes[x.primary(3)].operate(x.t.Context(), control.Request{Kind: control.Handover}, nil).Outcome)
	}
	holder.Close()
	require.Eventually(x.t, func() bool { return len(x.nodes[at].clients.List()) == 0 }, limit, beat, "%+v", d)
	if !waited || !bytes.Equal(held, before) {
		return false
	}
	x.has(p, 0, held)
	return true
}

func TestNewcomerThatHasLeftWritesNothing(t *testing.T) {
	testenv.SkipBelow(t, testenv.Release)
	testenv.ParallelUnlessRaced(t)
	const unix, tcp, attempts = 0, 1, 3
	x := newExclusiveTrio(t)
	for _, d := range []departure{
		{node: 0, address: tcp, count: 128, size: 64 << 10},
		{node: 1, address: tcp, count: 128, size: 64 << 10, handover: true},
		{node: 1, address: tcp, count: 128, size: 512},
		{node: 0, address: unix, count: 128, size: 4 << 10},
		{node: 1, address: tcp, count: 1, size: 4 << 10, says: true},
	} {
		for attempt := 1; !x.depart(d); attempt++ {
			require.Less(t, attempt, attempts, "%+v: the newcomer does not wait for the holder", d)
			t.Logf("%+v: the newcomer has not waited; trying again", d)
		}
	}
}

func TestMigrationAtADeepQueue(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newExclusiveTrio(t)
	for node := range 2 {
		p := x.primary(3)
		source, want := x.connect((p+2)%3), random(uint64(node), 8<<20)
		require.NoError(t, source.Do(t.Context(), client.Request{Command: client.Write, Data: random(9, 4096)}))
		var writes []client.Request
		for piece := range slices.Chunk(want, 64<<10) {
			writes = append(writes, client.Request{Command: client.Write, Offset: int64(len(writes) * len(piece)), Data: piece})
		}
		q := x.enqueue((p+node)%3, 1, writes)
		require.Empty(t, q.results)
		source.Close()
		for range writes {
			select {
			case err := <-q.results:
				require.NoError(t, err)
			case <-time.After(limit):
				require.FailNow(t, "a write is not answered")
			}
		}
		q.client.Close()
		x.has(p, 0, want)
	}
}
