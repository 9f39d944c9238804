package node

import (
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/control"
	"railyard/examples/replicator/internal/member"
	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/testenv"
)

func (x *trio) name(i int) replica.Name { return replica.Name(x.configs[i].Rails[0]) }

// admit runs the command at one node, for another.
func (x *trio) admit(at, barred int) control.Outcome {
	return x.nodes[at].operate(x.t.Context(), control.Request{Kind: control.Admit, Member: x.name(barred)}, nil).Outcome
}

func (x *trio) write(c *client.Client, seed uint64) error {
	return c.Do(x.t.Context(), client.Request{Command: client.Write, Data: random(seed, 4096)})
}

func TestReplacedGuestStaysOutUntilItsNodeIsAdmitted(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	a := x.primary(3)
	b := (a + 1) % 3
	require.NoError(t, x.write(x.connect(a), 1))
	x.close(a)
	require.NoError(t, x.write(x.connect(b), 2))
	for i := range x.nodes {
		x.close(i)
	}
	for i := range x.nodes {
		x.start(i, false)
	}
	x.primary(3)
	returned := x.connect(a)
	require.ErrorIs(t, x.write(returned, 3), syscall.EPERM)
	x.has(a, 0, random(2, 4096))
	require.NoError(t, x.write(x.connect(b), 4), "the replacement's node has merely restarted")
	status := x.nodes[a].Status()
	assert.Equal(t, []replica.Name{x.name(a)}, status.Barred)
	at := slices.IndexFunc(status.Waiting, func(w replica.Wait) bool { return w.Code == replica.WaitBarred })
	require.GreaterOrEqual(t, at, 0)
	assert.Contains(t, status.Waiting[at].Remedy, "replicator admit "+x.name(a))

	assert.Equal(t, control.Refused, x.nodes[b].operate(t.Context(), control.Request{Kind: control.Admit, Member: "x:1"}, nil).Outcome)
	require.Equal(t, control.OK, x.admit(b, a))
	require.Equal(t, control.OK, x.admit(b, a), "once more")
	x.close(b)
	require.ErrorIs(t, x.write(returned, 5), syscall.EPERM, "what it has cached is out of date")
	require.NoError(t, x.write(x.connect(a), 6))
}

func TestGuestThatLeavesBarsNoNode(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	p := x.primary(3)
	for i := range uint64(9) {
		c := x.connect(int(i % 3))
		require.NoError(t, x.write(c, i))
		c.Close()
	}
	assert.Empty(t, x.nodes[p].Status().Barred)
}

func TestNewIsRefusedWhereAVolumeExists(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	x.primary(3)
	x.ask(0, client.Request{Command: client.Write, Data: random(1, 4096)})
	x.primary(3)
	x.close(0)
	cfg := x.configs[0]
	cfg.New = true
	_, err := Start(cfg)
	require.ErrorIs(t, err, member.ErrExists)
	x.start(0, false)
	x.has(0, 0, random(1, 4096))
}

func TestNoVolumeIsCreatedWithBlankOrTooManyPeers(t *testing.T) {
	for _, text := range []string{"peers:\n  - \n  - \n", `peers: ["", a:1]`, "peers: [~]", "rails: [a:1, ' ']", "nbd: &x [null]\npeers: *x"} {
		require.ErrorContains(t, new(Config).decode(text), "has no value", text)
	}
	cfg := Config{Data: "d", Volume: "v", Size: 1 << 20, New: true, Rails: []string{"127.0.0.1:7400"}}
	for _, port := range "12345678" {
		cfg.Peers = append(cfg.Peers, "127.0.0.1:740"+string(port))
	}
	_, err := cfg.parse()
	require.NoError(t, err)
	cfg.Peers = append(cfg.Peers, "127.0.0.1:7409")
	_, err = cfg.parse()
	require.ErrorContains(t, err, "at most 9 members")
}
