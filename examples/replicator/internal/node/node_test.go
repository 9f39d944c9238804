package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/leaks"
	"railyard/internal/support/ports"
	"railyard/internal/support/testenv"
)

// limit is how long anything may take on a machine that has other things to do.
const limit = 90 * time.Second

func TestMain(m *testing.M) { leaks.Main(m) }

// trio is three nodes of a volume, in one process.
type trio struct {
	t       testing.TB
	configs []Config
	nodes   []*Node
}

func newTrio(t testing.TB, options ...func(*Config)) *trio {
	t.Helper()
	x := configureTrio(t, options...)
	for i := range 3 {
		x.start(i, true)
	}
	return x
}

// configureTrio starts no node.
func configureTrio(t testing.TB, options ...func(*Config)) *trio {
	t.Helper()
	x := &trio{t: t, nodes: make([]*Node, 3)}
	dir := testenv.MemoryDir(t)
	free, err := ports.Free(6)
	require.NoError(t, err)
	for i := range 3 {
		data := filepath.Join(dir, fmt.Sprint(i))
		cfg := Config{Data: data, Volume: "v", Size: 8 << 20, Log: 8 << 20, Rails: []string{free[2*i].String(), free[2*i+1].String()},
			NBD: []string{"unix:" + data + ".sock"}, Admin: "127.0.0.1:0"}
		for _, option := range options {
			option(&cfg)
		}
		x.configs = append(x.configs, cfg)
	}
	for i := range x.configs {
		for j := range x.configs {
			if i != j {
				x.configs[i].Peers = append(x.configs[i].Peers, x.configs[j].Rails[0])
			}
		}
	}
	t.Cleanup(func() {
		for i := range x.nodes {
			x.close(i)
		}
	})
	return x
}

func (x *trio) start(i int, fresh bool) {
	x.t.Helper()
	cfg := x.configs[i]
	cfg.New = fresh
	n, err := Start(cfg)
	require.NoError(x.t, err)
	x.nodes[i] = n
}

func (x *trio) close(i int) {
	if n := x.nodes[i]; n != nil {
		x.nodes[i] = nil
		assert.NoError(x.t, n.Close())
	}
}

// primary waits until one of the nodes is, with so many in sync, all up to date.
func (x *trio) primary(inSync int) int {
	x.t.Helper()
	at := -1
	require.Eventually(x.t, func() bool {
		at = slices.IndexFunc(x.nodes, func(n *Node) bool {
			if n == nil {
				return false
			}
			s := n.Status()
			behind := slices.ContainsFunc(s.Peers, func(p replica.PeerStatus) bool {
				return s.Roster.Has(p.Name) && (!p.InSync || !p.Running || p.Behind > 0 || p.Filling)
			})
			return s.Open && len(s.Roster.InSync) == inSync && !behind
		})
		return at >= 0
	}, limit, 20*time.Millisecond)
	return at
}

// ask does one request at a node, on a connection of its own, and repeats it where that is lost, as clients do.
func (x *trio) ask(i int, q client.Request) {
	x.t.Helper()
	ctx, done := context.WithTimeout(x.t.Context(), limit)
	defer done()
	require.Eventually(x.t, func() bool {
		c, err := client.Dial(ctx, x.configs[i].NBD[0], "v")
		if err != nil {
			return false
		}
		defer c.Close()
		err = c.Do(ctx, q)
		require.NotErrorIs(x.t, err, client.ErrRefused)
		return err == nil
	}, limit, 10*time.Millisecond)
}

func (x *trio) has(i int, offset int64, want []byte) {
	x.t.Helper()
	got := make([]byte, len(want))
	x.ask(i, client.Request{Command: client.Read, Offset: offset, Data: got})
	require.True(x.t, bytes.Equal(want, got), "what was written at %d is not what node %d reads", offset, i)
}

func random(seed uint64, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(b)
	return b
}

// TestVolume: clients at every node; the primary ends, and is filled anew when it is back with an empty disk. In the end the copies are
// equal.
func TestVolume(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	x.primary(3)
	large, small := random(1, 3<<20), random(2, 512)
	x.ask(0, client.Request{Command: client.Write, Offset: 4096, Data: large})
	x.ask(1, client.Request{Command: client.Write, Offset: 100, Data: small, FUA: true})
	x.ask(2, client.Request{Command: client.Flush})
	for i := range x.nodes {
		x.has(i, 4096, large)
		x.has(i, 100, small)
	}
	first := x.primary(3)
	x.control(first)
	x.close(first)
	other := (first + 1) % 3
	x.ask(other, client.Request{Command: client.WriteZeroes, Offset: 4096, Length: 1 << 20})
	clear(large[:1<<20])
	x.has(other, 4096, large)
	x.primary(2)

	require.NoError(t, os.RemoveAll(x.configs[first].Data))
	x.configs[first].Restored = true
	x.start(first, false)
	x.configs[first].Restored = false
	x.primary(3)
	x.ask(first, client.Request{Command: client.Write, Offset: 7 << 20, Data: small})
	x.nodes[x.primary(3)].member.Verify()
	x.damage(x.primary(3), large)
	var images [][]byte
	for i := range x.nodes {
		x.close(i)
		image, err := os.ReadFile(filepath.Join(x.configs[i].Data, "image"))
		require.NoError(t, err)
		images = append(images, image)
	}
	assert.True(t, bytes.Equal(images[0], images[1]) && bytes.Equal(images[1], images[2]), "the copies differ")
	assert.True(t, bytes.Equal(images[0][4096:4096+len(large)], large))
}

// damage spoils a block in the image of the primary. Who reads it gets what was written: it is repaired from another node.
func (x *trio) damage(p int, large []byte) {
	x.t.Helper()
	f, err := os.OpenFile(filepath.Join(x.configs[p].Data, "image"), os.O_RDWR, 0)
	require.NoError(x.t, err)
	_, err = f.WriteAt([]byte("this was never written"), 2<<20)
	require.NoError(x.t, errors.Join(err, f.Close()))
	x.has(p, 4096, large)
	require.Eventually(x.t, func() bool { return x.nodes[p].Status().Damaged == 0 }, limit, 20*time.Millisecond)
	x.primary(3)
}

// control looks at what a node that runs tells of itself, and to whom.
func (x *trio) control(p int) {
	t := x.t
	s, err := Ask(t.Context(), x.configs[p].Data)
	require.NoError(t, err)
	assert.True(t, s.Open)
	assert.Len(t, s.Members, 2)
	x.page(p)
	for _, m := range s.Members {
		assert.Len(t, m.Rails, 2)
	}
	_, err = Ask(t.Context(), t.TempDir())
	require.ErrorIs(t, err, ErrControl)
	_, err = Command(t.Context(), x.configs[p].Data, "POST", "/nothing")
	require.ErrorIs(t, err, ErrControl)
	_, err = Start(x.configs[p])
	require.ErrorIs(t, err, ErrConfig, "one process has a folder")
}

// page looks at what the page of a primary shows, and presses its button.
func (x *trio) page(p int) {
	t := x.t
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := c.Get(x.nodes[p].page.URL() + "api/state")
	require.NoError(t, err)
	defer answer.Body.Close()
	var state struct{ Panels struct{ Volume Status } }
	require.NoError(t, json.NewDecoder(answer.Body).Decode(&state))
	assert.Equal(t, "v", state.Panels.Volume.Volume)
	assert.True(t, state.Panels.Volume.Open)
	metrics, err := c.Get(x.nodes[p].page.URL() + "metrics")
	require.NoError(t, err)
	text, err := io.ReadAll(metrics.Body)
	require.NoError(t, errors.Join(err, metrics.Body.Close()))
	assert.Contains(t, string(text), "replicator_primary 1")
	for command, code := range map[string]int{"verify": http.StatusNoContent, "format": http.StatusBadRequest} {
		pressed, err := c.Post(x.nodes[p].page.URL()+"panel/volume", "text/plain", strings.NewReader(command))
		require.NoError(t, err)
		require.NoError(t, pressed.Body.Close())
		assert.Equal(t, code, pressed.StatusCode, command)
	}
}
