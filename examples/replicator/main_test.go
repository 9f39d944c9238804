package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/control"
	"railyard/examples/replicator/internal/node"
	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/ports"
	"railyard/internal/support/testenv"
)

// site runs up to four nodes in this process. The first three are the founders.
type site struct {
	t     *testing.T
	dir   string
	names []string
	nodes [4]*node.Node
}

func newSite(t *testing.T) *site {
	s := &site{t: t, dir: testenv.MemoryDir(t)}
	free, err := ports.Free(len(s.nodes))
	require.NoError(t, err)
	for i, address := range free {
		s.names = append(s.names, address.String())
		t.Cleanup(func() { s.stop(i) })
	}
	return s
}

func (s *site) data(i int) string { return filepath.Join(s.dir, fmt.Sprint(i)) }

func (s *site) start(i int, cfg node.Config) {
	cfg.Data, cfg.Volume, cfg.Log, cfg.Rails = s.data(i), "v", 8<<20, s.names[i:i+1]
	cfg.Peers = slices.DeleteFunc(slices.Clone(s.names[:3]), func(name string) bool { return name == s.names[i] })
	var err error
	s.nodes[i], err = node.Start(cfg)
	require.NoError(s.t, err)
}

func (s *site) stop(i int) {
	if n := s.nodes[i]; n != nil {
		s.nodes[i] = nil
		require.NoError(s.t, n.Close())
	}
}

func (s *site) eventually(condition func() bool) {
	s.t.Helper()
	require.Eventually(s.t, condition, 90*time.Second, 20*time.Millisecond)
}

func (s *site) awaitSync() {
	s.t.Helper()
	lags := func(p replica.PeerStatus) bool { return !p.InSync || !p.Running || p.Filling || p.Behind > 0 }
	s.eventually(func() bool {
		return slices.ContainsFunc(s.nodes[:], func(n *node.Node) bool {
			if n == nil {
				return false
			}
			status := n.Status()
			return status.Open && len(status.Roster.InSync) == 3 && !slices.ContainsFunc(status.Peers, lags)
		})
	})
}

// run executes a command at a node, checks its exit code and returns its output.
func (s *site) run(i, code int, args ...string) string {
	s.t.Helper()
	var out bytes.Buffer
	root := rootCommand()
	root.SetArgs(append(args, "--data", s.data(i)))
	root.SetOut(&out)
	root.SetErr(io.Discard)
	err := root.ExecuteContext(s.t.Context())
	require.Equal(s.t, code, exitCode(err), "%v: %v", args, err)
	return out.String()
}

func (s *site) result(i, code int, args ...string) (r control.Result) {
	s.t.Helper()
	require.NoError(s.t, json.Unmarshal([]byte(s.run(i, code, append(args, "--json")...)), &r))
	return r
}

func (s *site) file(contents []byte) string {
	path := filepath.Join(s.t.TempDir(), "file")
	require.NoError(s.t, os.WriteFile(path, contents, 0o600))
	return path
}

// awaitImage waits until a node's image file begins with want.
func (s *site) awaitImage(i int, want []byte) {
	s.t.Helper()
	s.eventually(func() bool {
		image, _ := os.ReadFile(filepath.Join(s.data(i), "image"))
		return bytes.HasPrefix(image, want)
	})
}

func (s *site) spoil(i int) {
	f, err := os.OpenFile(filepath.Join(s.data(i), "image"), os.O_WRONLY, 0)
	require.NoError(s.t, err)
	defer f.Close()
	_, err = f.WriteString("rot")
	require.NoError(s.t, err)
}

func TestCommands(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	s := newSite(t)
	require.Equal(t, control.Failed, s.result(0, 1, "handover").Outcome)
	s.start(0, node.Config{Size: 1 << 20, New: true})
	require.Contains(t, s.run(0, 0, "status"), "serve --new")
	s.run(0, 3, "handover", "--timeout", "100ms")
	s.start(1, node.Config{Size: 1 << 20, New: true})
	s.start(2, node.Config{Size: 1 << 20, New: true})
	s.awaitSync()

	image := slices.Concat([]byte("first"), make([]byte, 3<<20), []byte("last"))
	require.Contains(t, s.result(0, 2, "import", s.file(image)).Message, "replicator grow")
	require.Contains(t, s.result(0, 2, "import", s.file([]byte("QFI\xfb"))).Message, "qcow2")
	s.run(1, 2, "grow", "64K")
	require.EqualValues(t, 4<<20, s.result(1, 0, "grow", "4m").Size)
	s.run(2, 0, "import", s.file(bytes.Repeat([]byte{1}, 4<<20)))
	s.run(1, 2, "import", s.file(image))
	s.run(1, 0, "import", s.file(image), "--overwrite")

	s.awaitSync()
	s.run(0, 2, "handover", s.names[3])
	require.EqualValues(t, s.names[0], s.result(1, 0, "handover", s.names[0]).Primary)
	s.run(1, 2, "member", "add", "no-port")
	s.start(3, node.Config{Size: 4 << 20, Restored: true})
	s.run(1, 0, "member", "replace", s.names[0], s.names[3])
	s.stop(0)
	s.awaitSync()
	s.awaitImage(3, image)

	s.spoil(3)
	require.Contains(t, s.run(2, 0, "verify"), s.names[3]+": 1 repaired")
	for i := 1; i <= 3; i++ {
		s.awaitImage(i, image)
		s.spoil(i)
	}
	require.Equal(t, 1, s.result(1, 4, "verify").Verify.Unrecoverable)
	require.Equal(t, "0\n", s.run(1, 0, "scrub"))
}

func TestImportBesideAnExclusiveHolder(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	s := newSite(t)
	socket := "unix:" + filepath.Join(s.dir, "nbd")
	for i, nbd := range [][]string{{socket}, nil, nil} {
		s.start(i, node.Config{Size: 8 << 20, New: true, Exclusive: true, NBD: nbd})
	}
	s.awaitSync()
	holder, err := client.Dial(t.Context(), socket, "v")
	require.NoError(t, err)
	defer holder.Close()
	write := func() error {
		return holder.Do(t.Context(), client.Request{Command: client.Write, Data: []byte("held")})
	}
	require.NoError(t, write())
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	written := make(chan error, 1)
	go func() {
		var err error
		for err == nil && ctx.Err() == nil {
			time.Sleep(20 * time.Millisecond)
			err = write()
		}
		written <- err
	}()
	image := s.file(bytes.Repeat([]byte{1}, 8<<20))
	for i := range 3 {
		message := s.result(i, 2, "import", "--overwrite", image).Message
		require.Contains(t, message, "nothing was written")
		require.NotContains(t, message, "part of the image")
	}
	stop()
	require.NoError(t, <-written)
	s.awaitImage(1, slices.Concat([]byte("held"), make([]byte, 8<<20-4)))

	// Beside an idle holder it waits, and cannot know what becomes of the writes that it abandons.
	require.Contains(t, s.result(1, 3, "import", "--overwrite", "--timeout", "2s", image).Message, "part of the image")
}

func TestCommandsExpandTheHomeDirectory(t *testing.T) {
	s := newSite(t)
	s.start(0, node.Config{Size: 1 << 20, New: true})
	t.Setenv("HOME", s.dir)
	root := rootCommand()
	root.SetArgs([]string{"status", "--data=~/0"})
	var out bytes.Buffer
	root.SetOut(&out)
	require.NoError(t, root.ExecuteContext(t.Context()))
	require.Contains(t, out.String(), s.names[0])
}

func TestRestoreFromBackup(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	s := newSite(t)
	for i := range 3 {
		s.start(i, node.Config{Size: 1 << 20, New: true})
	}
	s.awaitSync()
	s.run(0, 0, "import", s.file([]byte("old")))
	s.awaitSync()
	s.stop(0)
	s.stop(2)
	backup := t.TempDir()
	require.NoError(t, os.CopyFS(backup, os.DirFS(s.data(0))))
	restore := func() {
		for i := range 3 {
			s.stop(i)
		}
		require.NoError(t, os.RemoveAll(s.data(0)))
		require.NoError(t, os.CopyFS(s.data(0), os.DirFS(backup)))
	}
	s.start(0, node.Config{Size: 1 << 20})
	s.run(0, 0, "import", "--overwrite", s.file([]byte("new")))

	// Only node 1 has the new data, so the other two must wait for it.
	restore()
	s.start(0, node.Config{Size: 1 << 20, Restored: true})
	s.start(2, node.Config{Size: 1 << 20})
	s.run(2, 3, "verify", "--timeout", "3s")
	s.eventually(func() bool { return strings.Contains(s.run(2, 0, "status"), "--force-survivor") })
	s.start(1, node.Config{Size: 1 << 20})
	s.awaitSync()
	s.awaitImage(0, []byte("new"))

	// All disks are lost.
	restore()
	s.start(0, node.Config{Size: 1 << 20, ForceSurvivor: true})
	for i := 1; i < 3; i++ {
		require.NoError(t, os.RemoveAll(s.data(i)))
		s.start(i, node.Config{Size: 1 << 20, Restored: true})
	}
	s.awaitSync()
	s.awaitImage(2, []byte("old"))
}

// A node that has run without its disk has acknowledged writes that the copy on that disk lacks.
func TestDataDiskReturnsAfterAStartWithoutIt(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	s := newSite(t)
	for i := range 3 {
		s.start(i, node.Config{Size: 1 << 20, New: true})
	}
	s.awaitSync()
	s.run(0, 0, "import", s.file([]byte("old")))
	s.stop(0)
	disk := filepath.Join(s.dir, "unmounted")
	require.NoError(t, os.Rename(s.data(0), disk))
	s.start(0, node.Config{Size: 1 << 20, Restored: true})
	s.awaitImage(0, []byte("old"))
	s.awaitSync()
	s.run(0, 0, "import", "--overwrite", s.file([]byte("new")))
	s.awaitSync()

	s.stop(0)
	require.NoError(t, os.Rename(s.data(0), filepath.Join(s.dir, "stray")))
	require.NoError(t, os.Rename(disk, s.data(0)))
	s.start(0, node.Config{Size: 1 << 20, Restored: true})
	s.awaitImage(0, []byte("new"))
	s.awaitSync()
}

// TestUnitMatchesReadme checks that the sample settings use only paths that the systemd unit makes writable.
func TestUnitMatchesReadme(t *testing.T) {
	between := func(file, from, to string) string {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		_, text, _ := strings.Cut(string(b), from)
		text, _, _ = strings.Cut(text, to)
		return text
	}
	var cfg node.Config
	require.NoError(t, cfg.Load((&site{t: t}).file([]byte(between("README.md", "```yaml", "```")))))
	directory := func(key string) string {
		return strings.ReplaceAll(between("../../docs/deploy/replicator@.service", "\n"+key+"=", "\n"), "%i", cfg.Volume)
	}
	require.Equal(t, "/var/lib/"+directory("StateDirectory"), cfg.Data)
	require.Equal(t, "unix:/run/"+directory("RuntimeDirectory"), filepath.Dir(cfg.NBD[0]))
}
