package endpoint

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/endpoint/flow/outbound"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// damage is a way to make a mapped file inaccessible.
type damage struct {
	name string
	size int
	// keep is the length that the file is truncated to. hole, if positive, is the offset of a page without any access instead.
	keep, hole int
}

var damages = []damage{
	{name: "tiny", size: 64}, {name: "small", size: 3000}, {name: "medium", size: 24 << 10}, {name: "large", size: 1 << 20},
	{name: "tail", size: 1 << 20, keep: 700 << 10}, {name: "tiny tail", size: 64<<10 + 9, keep: 64 << 10},
	{name: "hole", size: 1 << 20, keep: 1 << 20, hole: 304 << 10},
}

func (d damage) memory(t *testing.T) []byte {
	testenv.SkipIfEmulated(t, "the context of a SIGBUS lacks its address, so Go reports a nil dereference")
	path := filepath.Join(t.TempDir(), "mapped")
	require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte{7}, d.size), 0o600))
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	b, err := unix.Mmap(int(f.Fd()), 0, d.size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, unix.Munmap(b)) })
	require.NoError(t, f.Truncate(int64(d.keep)))
	if d.hole > 0 {
		require.NoError(t, unix.Mprotect(b[d.hole:][:1], unix.PROT_NONE))
	}
	return b
}

// faultOnce runs one operation on bad memory, between healthy ones that share its socket calls.
func faultOnce(t *testing.T, bd *bed, d damage, role string) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	local, remote := d.memory(t), bytes.Repeat([]byte{9}, d.size)
	if role == "put target" || role == "get source" {
		local, remote = remote, local
	}
	start := bd.ab.StartGet
	if role == "put source" || role == "put target" {
		start = bd.ab.StartPut
	}
	region, err := bd.b.Regions().Register(remote, rma.RemoteRead|rma.RemoteWrite)
	require.NoError(t, err)
	const each = 8 << 10
	healthy, mine := bd.b.register(t, 2*each, rma.RemoteRead|rma.RemoteWrite), make([]byte, 2*each)
	fill(mine, 1)
	bd.allUp()
	generations := bd.generations()

	before, bad, after := start(healthy.Key(), 0, mine[:each]), start(region.Key(), 0, local), start(healthy.Key(), each, mine[each:])
	require.ErrorIs(t, bad.Wait(ctx), rma.ErrFault)
	require.NoError(t, before.Wait(ctx))
	require.NoError(t, after.Wait(ctx))
	require.NoError(t, healthy.Revoke())
	if role != "get destination" { // an HCA may still be reading the rest of the reply, and a revoke would reset its queue pair
		require.NoError(t, region.Revoke())
	}
	require.True(t, bytes.Equal(mine, healthy.Bytes()))
	if role == "put source" {
		require.Equal(t, -1, bytes.IndexByte(remote, 0), "padding reached the target")
	}
	if role != "put source" || d.hole == 0 {
		require.Equal(t, generations, bd.generations(), "a rail was restarted")
	}
}

func TestBadMemoryFailsOneOperation(t *testing.T) {
	overKinds(t, func(t *testing.T, kind string) {
		for _, checksums := range []bool{false, true} {
			runOver(t, kind, fmt.Sprint("checksums=", checksums), func(t *testing.T) {
				bd := newBed(t, kind, bedSpec{both: func(c *Config) { c.Health, c.Checksums = patientHealth, checksums }})
				for _, role := range []string{"put target", "get source", "get destination", "put source"} {
					for _, d := range damages {
						t.Log(role, d.name)
						faultOnce(t, bd, d, role)
					}
				}
				bd.nobodyDown()
			})
		}
	}, mainKinds, streamKinds, cardKinds)
}

func TestUnreadableMessagePayloadEndsTheSession(t *testing.T) {
	bd := newBed(t, mainKinds[0], bedSpec{})
	bd.b.drain = 0
	payload := damage{size: 1 << 20, keep: 512 << 10}.memory(t)
	require.NoError(t, bd.ab.send(&outbound.Message{Target: outbound.NewName("target"), Type: outbound.NewName("raw"), Payload: payload}))
	eventually(t, "the endpoint ends", func() (bool, any) { return bd.ab.Err() != nil, nil })
	require.ErrorIs(t, bd.ab.Err(), rma.ErrFault)
}
