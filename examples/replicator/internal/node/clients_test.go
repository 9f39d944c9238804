package node

import (
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/control"
	"railyard/internal/support/testenv"
)

func TestExclusiveWriter(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t, func(c *Config) { c.Exclusive = true })
	p := x.primary(3)
	a, b := (p+1)%3, (p+2)%3
	write := func(c *client.Client, seed uint64) error {
		return c.Do(t.Context(), client.Request{Command: client.Write, Data: random(seed, 4096)})
	}
	first := x.connect(a)
	require.NoError(t, write(first, 1))
	compete := func(c *client.Client, seed uint64) error {
		result := make(chan error, 1)
		go func() { result <- write(c, seed) }()
		for {
			select {
			case err := <-result:
				return err
			case <-time.After(beat):
				require.NoError(t, write(first, 1))
			}
		}
	}
	twin := x.connect(a)
	require.ErrorIs(t, compete(twin, 2), syscall.EPERM, "at the holder's own node")
	twin.Close()
	require.ErrorIs(t, compete(x.connect(p), 2), syscall.EPERM)
	x.close(p)
	require.ErrorIs(t, compete(x.connect(b), 3), syscall.EPERM, "after a change of primary")
	x.has(b, 0, random(1, 4096))
	require.NoError(t, write(first, 4))

	var writer Client
	require.Eventually(t, func() bool {
		list := x.nodes[b].Status().Clients
		if len(list) != 2 {
			return false
		}
		writer = list[0]
		return writer.Wrote && list[1].Barred
	}, limit, beat)
	assert.Equal(t, x.configs[a].Rails[0], writer.Node)
	evict := func(id string) control.Outcome {
		return x.nodes[b].operate(t.Context(), control.Request{Kind: control.Evict, Client: id}, nil).Outcome
	}
	assert.Equal(t, control.Refused, evict("0.0"))
	assert.Equal(t, control.OK, evict(writer.ID))
	require.ErrorIs(t, write(first, 5), syscall.EPERM)
	second := x.connect(b)
	require.NoError(t, write(second, 6))
	second.Close()
	require.ErrorIs(t, write(x.connect(a), 7), syscall.EPERM, "the evicted client has reconnected")
	assert.Equal(t, control.OK, x.admit(b, a))
	require.NoError(t, write(x.connect(a), 7), "the writer has left")
}

// The newcomer's wait outlasts the proof that the holder is alive, and a change of primary.
func TestNewcomerWaitsForAnIdleHolder(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t, func(c *Config) { c.Exclusive = true })
	p := x.primary(3)
	a := (p + 1) % 3
	source, target := x.connect(a), x.connect(a)
	require.NoError(t, source.Do(t.Context(), client.Request{Command: client.Write, Data: random(1, 4096)}))
	result := make(chan error, 1)
	go func() { result <- target.Do(t.Context(), client.Request{Command: client.Write, Data: random(2, 4096)}) }()
	require.Eventually(t, func() bool {
		list := x.nodes[p].clients.List()
		return len(result) > 0 || len(list) == 2 && list[1].Waited > time.Second
	}, limit, beat)
	for _, i := range []int{p, a} {
		status := x.nodes[i].Status()
		require.NotEmpty(t, status.Waiting)
		assert.Contains(t, status.Waiting[0].Remedy, "disconnect client "+status.Clients[0].ID)
	}
	require.Equal(t, control.OK, x.nodes[p].operate(t.Context(), control.Request{Kind: control.Handover}, nil).Outcome)
	x.has(p, 0, random(1, 4096))
	source.Close()
	require.NoError(t, <-result)
	x.has(p, 0, random(2, 4096))
	assert.Empty(t, x.nodes[a].newcomers(new(x.nodes[a].Status())))
}

// TestEvictedClientStaysConnected: were it disconnected, it would reconnect and overwrite the repair.
func TestEvictedClientStaysConnected(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	for name, option := range map[string]func(*Config){"newest wins": newestWins, "multi-conn": func(c *Config) { c.MultiConn = true }} {
		t.Run(name, func(t *testing.T) {
			testenv.ParallelUnlessRaced(t)
			x := newTrio(t, option)
			p := x.primary(3)
			a, b := (p+1)%3, (p+2)%3
			write := client.Request{Command: client.Write, Data: random(1, 4096)}
			evicted := x.connect(a)
			require.NoError(t, evicted.Do(t.Context(), write))
			id := x.nodes[a].Status().Clients[0].ID
			require.Equal(t, control.OK, x.nodes[a].operate(t.Context(), control.Request{Kind: control.Evict, Client: id}, nil).Outcome)
			revoked := x.nodes[p].Status().Revoked
			require.Len(t, revoked, 1)
			for _, i := range []int{p, b} {
				x.close(i)
				x.start(i, false)
				assert.Equal(t, revoked, x.nodes[x.primary(3)].Status().Revoked)
			}
			require.ErrorIs(t, x.connect(a).Do(t.Context(), write), syscall.EPERM)
			require.Equal(t, control.OK, x.admit(b, a))
			x.ask(a, client.Request{Command: client.Write, Data: random(2, 4096)})
			require.ErrorIs(t, evicted.Do(t.Context(), write), syscall.EPERM)
			x.has(b, 0, random(2, 4096))
		})
	}
}

func (x *trio) metrics(i int) string {
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := c.Get(x.nodes[i].page.URL() + "metrics")
	require.NoError(x.t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	require.NoError(x.t, err)
	return string(text)
}

func TestMissingCopyAndFailedDiskShowInMetrics(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	p := x.primary(3)
	failing, other := (p+1)%3, (p+2)%3
	degraded := `replicator_member_degraded{member="` + x.configs[failing].Rails[0] + `"} `
	shows := func(i int, series string, meanwhile func()) {
		t.Helper()
		require.Eventually(t, func() bool { meanwhile(); return strings.Contains(x.metrics(i), series) }, limit, beat, series)
	}
	fail := func() { x.nodes[failing].watch.Failed(syscall.EIO) }
	shows(other, "replicator_members 3", func() {})
	shows(other, "replicator_damaged_extents 0", func() {})
	shows(failing, "replicator_disk_failed 1", fail)
	shows(other, degraded+"1", fail)
	shows(other, degraded+"0", func() {})
	x.close(failing)
	shows(other, degraded+"1", func() {})
	shows(p, degraded+"1", func() {})
}
