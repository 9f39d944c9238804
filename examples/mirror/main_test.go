package main

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/certs"
	"railyard/internal/support/ports"
	"railyard/internal/support/testenv"
	"railyard/rail/faultproxy"
)

func TestMain(m *testing.M) {
	testenv.ServeMain(main)
	m.Run()
}

func read(t *testing.T, path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

// site is a directory with certificates and a file, in which the processes run.
type site struct {
	t         *testing.T
	dir, name string // name is that of a copy
}

func newSite(t *testing.T, size int) *site {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	s := &site{t, t.TempDir(), fmt.Sprintf("%x", sha256.Sum256(data))}
	ca, err := certs.New("mirror")
	require.NoError(t, err)
	leaf, err := ca.Issue(certs.Request{Names: []string{"127.0.0.1"}})
	require.NoError(t, err)
	for name, content := range map[string][]byte{"ca.pem": ca.PEM(), "node.pem": leaf.CertPEM, "node.key": leaf.Key, "file": data} {
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, name), content, 0o600))
	}
	return s
}

// start runs the program. Its output is in a *bytes.Buffer once it has ended.
func (s *site) start(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), testenv.Program(s.t), args...)
	cmd.Dir = s.dir
	cmd.Stdout = new(bytes.Buffer)
	cmd.Stderr = cmd.Stdout
	require.NoError(s.t, cmd.Start())
	s.t.Cleanup(func() {
		_ = cmd.Wait() // the context has killed it, unless it had ended
		s.t.Logf("%v:\n%s", args, cmd.Stdout)
	})
	return cmd
}

// restart ends a process with a signal, and starts it again.
func (s *site) restart(cmd *exec.Cmd, signal syscall.Signal) *exec.Cmd {
	require.NoError(s.t, cmd.Process.Signal(signal))
	require.Equal(s.t, signal == syscall.SIGTERM, cmd.Wait() == nil)
	return s.start(cmd.Args[1:]...)
}

// replica starts one with two rails, each behind a slow cable.
func (s *site) replica(dir string) (*exec.Cmd, []*faultproxy.Proxy) {
	free, err := ports.Free(2)
	require.NoError(s.t, err)
	args := []string{"-dir", dir}
	var cables []*faultproxy.Proxy
	for _, address := range free {
		cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: address.String()})
		require.NoError(s.t, err)
		s.t.Cleanup(func() { _ = cable.Close() })
		cable.Slow(4e6)
		cables = append(cables, cable)
		args = append(args, "-rail", address.String(), "-advertise", cable.Addr())
	}
	return s.start(args...), cables
}

func (s *site) awaitSegments(dir string, n int64) {
	require.Eventually(s.t, func() bool {
		info, err := os.Stat(filepath.Join(s.dir, dir, s.name+".part"))
		return err == nil && info.Size() >= n*segmentSize
	}, time.Minute, 10*time.Millisecond)
}

func (s *site) sender(replicas ...string) *exec.Cmd {
	return s.start(append([]string{"-rail", "127.0.0.1:0", "-rail", "127.0.0.1:0", "file"}, replicas...)...)
}

func (s *site) requireCopy(dir string) {
	require.Equal(s.t, s.name, fmt.Sprintf("%x", sha256.Sum256([]byte(read(s.t, s.dir, dir, s.name)))))
}

func TestCopiesSurviveACutAKillAndRestarts(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	s := newSite(t, 24*segmentSize+5)
	a, toA := s.replica("a")
	b, toB := s.replica("b")
	sender := s.sender(toA[0].Addr(), toB[0].Addr())
	s.awaitSegments("b", 1)
	s.restart(b, syscall.SIGTERM)
	s.awaitSegments("a", 1)
	toA[1].Cut(faultproxy.BlackHole)
	s.awaitSegments("a", 3)
	s.restart(a, syscall.SIGKILL)
	s.awaitSegments("a", 5)
	sender = s.restart(sender, syscall.SIGKILL)
	for _, cable := range slices.Concat(toA, toB) {
		cable.Heal()
	}
	require.NoError(t, sender.Wait())
	assert.NotContains(t, fmt.Sprint(sender.Stdout), "has 0 of", "it has resumed")
	s.requireCopy("a")
	s.requireCopy("b")
}

func TestDamagedPartIsNotCommitted(t *testing.T) {
	for _, size := range []int{0, 1000} {
		s := newSite(t, size)
		require.NoError(t, os.Mkdir(filepath.Join(s.dir, "a"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, "a", s.name+".part"), []byte("torn"), 0o600))
		_, cables := s.replica("a")
		sender := s.sender(cables[0].Addr())
		require.Error(t, sender.Wait())
		assert.Contains(t, fmt.Sprint(sender.Stdout), "wrong checksum")
		assert.NoFileExists(t, filepath.Join(s.dir, "a", s.name))
		for range 2 {
			require.NoError(t, s.sender(cables[0].Addr()).Wait())
			s.requireCopy("a")
		}
	}
}

func TestDamagedCopyIsSentAgain(t *testing.T) {
	for _, size := range []int{10, 1000, 2000} {
		s := newSite(t, 1000)
		require.NoError(t, os.Mkdir(filepath.Join(s.dir, "a"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, "a", s.name), make([]byte, size), 0o600))
		_, cables := s.replica("a")
		sender := s.sender(cables[0].Addr())
		require.Error(t, sender.Wait())
		assert.Contains(t, fmt.Sprint(sender.Stdout), "wrong checksum")
		require.NoError(t, s.sender(cables[0].Addr()).Wait())
		s.requireCopy("a")
	}
}

func TestFullDiskEndsTheCopyAndLeavesNoPart(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip(err)
	}
	s := newSite(t, 1000)
	part := filepath.Join(s.dir, "a", s.name+".part")
	require.NoError(t, os.Mkdir(filepath.Dir(part), 0o700))
	require.NoError(t, os.Symlink("/dev/full", part))
	_, cables := s.replica("a")
	sender := s.sender(cables[0].Addr())
	require.Error(t, sender.Wait())
	assert.Contains(t, fmt.Sprint(sender.Stdout), "no space left")
	assert.NotContains(t, fmt.Sprint(sender.Stdout), "retrying: call "+cables[0].Addr()+"/replica: "+errStorage.Error())
	assert.NoFileExists(t, part)
}
