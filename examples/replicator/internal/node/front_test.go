package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
	"railyard/internal/support/ports"
	"railyard/internal/support/testenv"
)

func (x *trio) dial(i int) net.Conn {
	conn, err := net.Dial("unix", strings.TrimPrefix(x.configs[i].NBD[0], "unix:"))
	require.NoError(x.t, err)
	require.NoError(x.t, conn.SetDeadline(time.Now().Add(limit)))
	x.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (x *trio) connect(i int) *client.Client {
	c, err := client.Attach(x.t.Context(), x.dial(i), "v")
	require.NoError(x.t, err)
	x.t.Cleanup(c.Close)
	return c
}

// newestWins is "exclusive: false".
func newestWins(c *Config) { c.state("exclusive") }

func TestConnectionAndFenceOutliveThePrimary(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t, newestWins)
	p := x.primary(3)
	older, newer := x.connect((p+1)%3), x.connect((p+2)%3)
	write := func(c *client.Client, seed uint64) error {
		return c.Do(t.Context(), client.Request{Command: client.Write, Offset: 1 << 20, Data: random(seed, 2<<20)})
	}
	require.NoError(t, write(older, 1))
	require.NoError(t, write(newer, 2))
	x.close(p)
	require.ErrorIs(t, write(older, 3), client.ErrLost)
	x.has((p+1)%3, 1<<20, random(2, 2<<20))
	require.NoError(t, write(newer, 4))
	x.has((p+1)%3, 1<<20, random(4, 2<<20))

	require.NoError(t, newer.Do(t.Context(), client.Request{Command: client.Trim, Offset: 2 << 20, Length: 1 << 20}))
	for _, c := range []*client.Client{newer, x.connect((p + 1) % 3)} {
		segments, err := c.Map(t.Context(), 512, 8<<20-512)
		require.NoError(t, err)
		require.Equal(t, []nbd.Segment{{Length: 1<<20 - 512, Hole: true}, {Length: 1 << 20}, {Length: 6 << 20, Hole: true}}, segments)
	}
}

func TestWritesBeforeADisconnectAreAnswered(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	p := x.primary(3)
	conn, data := x.dial((p+1)%3), random(1, 200*512)
	type request struct {
		Magic, Command uint32
		Cookie, Offset uint64
		Length         uint32
	}
	out := bytes.NewBufferString("\x00\x00\x00\x03IHAVEOPT\x00\x00\x00\x01\x00\x00\x00\x01v")
	for i := range uint64(200) {
		require.NoError(t, binary.Write(out, binary.BigEndian, request{0x25609513, 1, i, i * 512, 512}))
		out.Write(data[i*512:][:512])
	}
	require.NoError(t, binary.Write(out, binary.BigEndian, request{Magic: 0x25609513, Command: 2}))
	_, err := out.WriteTo(conn)
	require.NoError(t, err)
	require.NoError(t, conn.(*net.UnixConn).CloseWrite())
	replies, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Len(t, replies, 18+10+200*16)
	x.has(p, 0, data)
}

func TestStoppingNodeAnswersWithTheShutdownError(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	p := x.primary(3)
	a := (p + 1) % 3
	conn := x.dial(a)
	_, err := conn.Write([]byte("\x00\x00\x00\x03IHAVEOPT\x00\x00\x00\x01\x00\x00\x00\x01v"))
	require.NoError(t, err)
	_, err = io.ReadFull(conn, make([]byte, 18+10))
	require.NoError(t, err)
	x.close(p)
	x.close((p + 2) % 3)
	_, err = conn.Write(append([]byte("\x25\x60\x95\x13\x00\x00\x00\x03"), make([]byte, 20)...)) // a flush, which waits for a primary
	require.NoError(t, err)
	require.Eventually(t, func() bool { return x.nodes[a].front.server.Clients()[0].InFlight == 1 }, limit, beat)
	x.close(a)
	reply, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Len(t, reply, 16)
	require.EqualValues(t, 108, binary.BigEndian.Uint32(reply[4:]))
}

// exhausted is a listener that starts out of descriptors.
type exhausted struct {
	net.Listener
	failures int
}

func (l *exhausted) Accept() (net.Conn, error) {
	if l.failures--; l.failures >= 0 {
		return nil, syscall.EMFILE
	}
	return l.Listener.Accept()
}

func TestAcceptOutlastsALackOfDescriptors(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	n := &Node{log: zap.NewNop()}
	n.ctx, n.end = context.WithCancel(t.Context())
	defer n.Close()
	n.accept(n.ctx, &n.work, &exhausted{l, 3}, func(c net.Conn) { _ = c.Close() })
	conn, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(limit)))
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

func TestDataDirectory(t *testing.T) {
	free, err := ports.Free(1)
	require.NoError(t, err)
	cfg := Config{Data: filepath.Join(t.TempDir(), strings.Repeat("long", 50)), Volume: "v", Size: 1 << 20, Log: minLog, New: true,
		Rails: []string{free[0].String()}}
	n, err := Start(cfg)
	require.NoError(t, err)
	_, err = Ask(t.Context(), cfg.Data)
	require.NoError(t, err, "the path may be longer than a socket address")
	require.NoError(t, n.Close())
	require.NoFileExists(t, filepath.Join(cfg.Data, "control.sock"))

	cfg.New, cfg.NBD = false, []string{"unix:" + cfg.Data + ".sock"}
	_, err = Start(cfg)
	require.ErrorContains(t, err, "choose a shorter one")

	require.NoError(t, os.Remove(filepath.Join(cfg.Data, "log")))
	_, err = Start(cfg)
	require.ErrorContains(t, err, "--salvage")

	require.NoError(t, os.WriteFile(filepath.Join(cfg.Data, versionFile), []byte("3\n"), 0o600))
	_, err = Start(cfg)
	require.ErrorIs(t, err, store.ErrVersion)
}

func TestRemovedNodeDisconnectsItsClients(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	p := x.primary(3)
	leaving := (p + 1) % 3
	c := x.connect(leaving)
	require.NoError(t, x.nodes[p].member.Remove(t.Context(), replica.Name(x.configs[leaving].Rails[0]), nil))
	require.Eventually(t, func() bool { return c.Do(t.Context(), client.Request{Command: client.Flush}) != nil }, limit/2, beat)
}
