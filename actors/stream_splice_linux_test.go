package actors

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/internal/support/certs"
	"railyard/internal/support/testenv"
	"railyard/rail/splice"
	"railyard/snapshot"
)

// inOwnProcess reports whether this process runs only the given test. If not, it runs the test in such a process.
func inOwnProcess(t *testing.T) bool {
	const variable = "RAILYARD_OWN_PROCESS"
	if os.Getenv(variable) != "" {
		return true
	}
	testenv.SkipIfEmulated(t, "it needs the kernel's huge pages and system call filters")
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	cmd.Env = append(os.Environ(), variable+"=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	if bytes.Contains(out, []byte("--- SKIP")) {
		t.Skipf("%s", out)
	}
	require.Contains(t, string(out), "--- PASS: "+t.Name())
	return false
}

// forbid gives this process a filter that answers a system call with a seccomp action.
func forbid(t *testing.T, call, action uint32) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: action},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	require.NoError(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		t.Skip("seccomp: ", errno)
	}
}

const denied = unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)

// permittedWithout sets SpliceUnderSeccomp, under a filter that denies one call.
func permittedWithout(call uint32) func(*testing.T, *Config) {
	return func(t *testing.T, c *Config) {
		forbid(t, call, denied)
		c.SpliceUnderSeccomp = true
	}
}

func loopbackTLS(t *testing.T) *tls.Config {
	authority, err := certs.New("streams")
	require.NoError(t, err)
	config, err := authority.Node("127.0.0.1")
	require.NoError(t, err)
	return config
}

func skipWithoutSplicing(t *testing.T) {
	var usage splice.Usage
	pool := splice.NewPool(&usage)
	b := pool.Get()
	if b == nil {
		t.Skip(usage.Obstacle())
	}
	defer pool.Discard(b)
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer null.Close()
	if n, _ := splice.Send(null.Fd(), b[:1]); n == 0 {
		t.Skip(usage.Obstacle())
	}
}

func TestStreamsSpliceOrSayWhyNot(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, c := range map[string]struct {
		prepare func(*testing.T, *Config)
		reason  string
	}{
		"plain":                     {func(*testing.T, *Config) {}, ""},
		"checksums":                 {func(_ *testing.T, c *Config) { c.Checksums = true }, ""},
		"TLS":                       {func(t *testing.T, c *Config) { c.TLS = loopbackTLS(t) }, "TLS"},
		"small window":              {func(_ *testing.T, c *Config) { c.StreamWindow = 2 << 20 }, "StreamWindow"},
		"fatal filter":              {func(t *testing.T, _ *Config) { forbid(t, unix.SYS_VMSPLICE, unix.SECCOMP_RET_KILL_PROCESS) }, "seccomp"},
		"harmless filter":           {func(t *testing.T, _ *Config) { forbid(t, unix.SYS_ACCT, denied) }, "SpliceUnderSeccomp"},
		"permitted":                 {permittedWithout(unix.SYS_ACCT), ""},
		"permitted but no vmsplice": {permittedWithout(unix.SYS_VMSPLICE), "vmsplice: operation not permitted"},
		"permitted but no splice":   {permittedWithout(unix.SYS_SPLICE), `\bsplice: operation not permitted`},
		"GODEBUG":                   {func(t *testing.T, _ *Config) { t.Setenv("GODEBUG", "disablethp=1") }, "disablethp"},
		"no huge pages": {func(t *testing.T, _ *Config) { require.NoError(t, unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0)) },
			"no transparent huge page"},
	} {
		t.Run(name, func(t *testing.T) {
			if !inOwnProcess(t) {
				return
			}
			skipWithoutSplicing(t)
			config := loopback(2)
			c.prepare(t, &config)
			s := newBulkStream(t, func(c *Config) { *c = config })
			status := s.sendUntil(c.reason)
			require.Equal(t, c.reason == "", status.SplicedBytes > 0)
			s.awaitIdle()
		})
	}
}

// A call can begin to fail while the stream holds pages. If those have just been given back, the stream notices the filter instead.
func TestStreamsCopyOnceSplicingFails(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, c := range map[string]struct {
		call  uint32
		errno unix.Errno
	}{
		"vmsplice": {unix.SYS_VMSPLICE, unix.EPERM},
		"splice":   {unix.SYS_SPLICE, unix.ENOSYS},
		"memory":   {unix.SYS_VMSPLICE, unix.ENOMEM},
	} {
		t.Run(name, func(t *testing.T) {
			if !inOwnProcess(t) {
				return
			}
			skipWithoutSplicing(t)
			s := newBulkStream(t, func(c *Config) { *c = loopback(2) })
			s.sendUntil("")
			forbid(t, c.call, unix.SECCOMP_RET_ERRNO|uint32(c.errno))
			s.sendUntil(c.errno.Error() + "|seccomp")
			s.awaitIdle()
		})
	}
}

// bulkStream is a stream between two nodes, and the node that writes.
type bulkStream struct {
	t        *testing.T
	writer   testNode
	from, to net.Conn
}

func newBulkStream(t *testing.T, configure func(*Config)) *bulkStream {
	s := &bulkStream{t: t, writer: node(t, configure)}
	s.from, s.to = openStream(t, s.writer, node(t, configure))
	require.Zero(t, s.writer.Snapshot().Streams)
	return s
}

func (s *bulkStream) awaitIdle() {
	settled(s.t, "an idle stream holds no huge pages", func() bool { return s.writer.Snapshot().Streams.HugePageBytes == 0 })
}

// sendUntil sends and checks data until the status gives a reason for copying that matches the pattern, or for "" until it splices.
func (s *bulkStream) sendUntil(reason string) snapshot.Streams {
	t := s.t
	want, got := make([]byte, 6*DefaultStreamWindow), make([]byte, 6*DefaultStreamWindow)
	_, _ = rand.Read(want)
	mode := "copy"
	if reason == "" {
		mode = "splice"
	}
	// On a busy machine the rails can look so slow at first that their chunks are too small to splice.
	for round := 0; ; round++ {
		written := make(chan error, 1)
		go func() {
			_, err := s.from.Write(want)
			written <- err
		}()
		_, err := io.ReadFull(s.to, got)
		require.NoError(t, err)
		require.NoError(t, <-written)
		require.True(t, bytes.Equal(want, got))
		status := s.writer.Snapshot().Streams
		if status.Mode == mode && regexp.MustCompile(reason).MatchString(status.CopyReason) {
			return status
		}
		require.Less(t, round, 10, "%+v", status)
	}
}
