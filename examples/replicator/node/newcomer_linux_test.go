package node

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/client"
	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/control"
	"railyard/internal/ports"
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

// enqueue connects to an NBD address of a node and writes data in count pieces. It returns when they have expired at the primary.
func (x *trio) enqueue(i, address int, data []byte, count int) *queue {
	network, to := "tcp", x.configs[i].NBD[address]
	if path, ok := strings.CutPrefix(to, "unix:"); ok {
		network, to = "unix", path
	}
	conn, err := net.Dial(network, to)
	require.NoError(x.t, err)
	c, err := client.Attach(x.t.Context(), conn, "v")
	require.NoError(x.t, err)
	x.t.Cleanup(c.Close)
	q, size := &queue{conn, c, make(chan error, count)}, len(data)/count
	for at := 0; at < len(data); at += size {
		go func() {
			q.results <- c.Do(x.t.Context(), client.Request{Command: client.Write, Offset: int64(at), Data: data[at:][:size]})
		}()
	}
	require.Eventually(x.t, func() bool {
		return slices.ContainsFunc(x.nodes[i].clients.List(), func(c clients.Client) bool { return c.Waited > 3*clients.MaxAge })
	}, limit, beat)
	require.Empty(x.t, q.results)
	return q
}

func TestNewcomerThatHasLeftWritesNothing(t *testing.T) {
	t.Parallel()
	const unix, tcp = 0, 1
	x := newExclusiveTrio(t)
	held := random(1, 8<<20)
	for _, c := range []struct {
		node, address  int // the first counts from the primary
		count, size    int
		says, handover bool // it sends NBD_CMD_DISC; the primary changes after it has left
	}{
		{node: 0, address: tcp, count: 128, size: 64 << 10},
		{node: 1, address: tcp, count: 128, size: 64 << 10, handover: true},
		{node: 1, address: tcp, count: 128, size: 512},
		{node: 0, address: unix, count: 128, size: 4 << 10},
		{node: 1, address: tcp, count: 1, size: 4 << 10, says: true},
	} {
		p := x.primary(3)
		holder, at := x.connect((p+2)%3), (p+c.node)%3
		require.NoError(t, holder.Do(t.Context(), client.Request{Command: client.Write, Data: held}), "%+v", c)
		q := x.enqueue(at, c.address, random(2, c.count*c.size), c.count)
		if c.says {
			q.client.Close()
		} else {
			require.NoError(t, q.conn.Close())
		}
		if c.handover {
			require.Equal(t, control.OK, x.nodes[p].operate(t.Context(), control.Request{Kind: control.Handover}, nil).Outcome)
		}
		holder.Close()
		require.Eventually(t, func() bool { return len(x.nodes[at].clients.List()) == 0 }, limit, beat, "%+v", c)
		x.has(p, 0, held)
	}
}

func TestMigrationAtADeepQueue(t *testing.T) {
	t.Parallel()
	x := newExclusiveTrio(t)
	for node := range 2 {
		p := x.primary(3)
		source, want := x.connect((p+2)%3), random(uint64(node), 8<<20)
		require.NoError(t, source.Do(t.Context(), client.Request{Command: client.Write, Data: random(9, 4096)}))
		q := x.enqueue((p+node)%3, 1, want, 128)
		source.Close()
		for range 128 {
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
