package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/ports"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// patience is less than OutageLimit, so that a process which waits for that fails.
const patience = 25 * time.Second

var slowEvery = flag.Int("slow-every", 5, "one in so many restarts has a slow Config.Setup")

func TestMain(m *testing.M) {
	testenv.ServeMain(main)
	m.Run()
}

func TestTheReadmeQuotesThisProgram(t *testing.T) {
	source, err := os.ReadFile("main.go")
	require.NoError(t, err)
	guide, err := os.ReadFile("README.md")
	require.NoError(t, err)
	_, quote, found := strings.Cut(string(guide), "```golang\n")
	require.True(t, found)
	quote, _, _ = strings.Cut(quote, "```")
	require.Contains(t, string(source), quote)
}

// process is a server or a client. Its output and its log go to files.
type process struct {
	t        *testing.T
	cmd      *exec.Cmd
	out, log *os.File
}

func launch(t *testing.T, args ...string) *process {
	create := func() *os.File {
		file, err := os.Create(filepath.Join(t.TempDir(), "output"))
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, file.Close()) })
		return file
	}
	p := &process{t, exec.CommandContext(t.Context(), testenv.Program(t), args...), create(), create()}
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.log
	require.NoError(t, p.cmd.Start())
	t.Cleanup(func() {
		_ = p.cmd.Wait() // the context has killed it, unless it had ended
		if t.Failed() {
			t.Logf("%v:\n%s", args, p.read(p.log))
		}
	})
	return p
}

func (p *process) read(file *os.File) string {
	text, err := os.ReadFile(file.Name())
	require.NoError(p.t, err)
	return string(text)
}

// printed returns the values of the complete lines with a label.
func (p *process) printed(label string) (values []string) {
	for line := range strings.Lines(p.read(p.out)) {
		if value, ok := strings.CutPrefix(line, label+": "); ok && strings.HasSuffix(line, "\n") {
			values = append(values, strings.TrimSpace(value))
		}
	}
	return values
}

// last returns the latest number with a label, or 0.
func (p *process) last(label string) int {
	values := p.printed(label)
	if len(values) == 0 {
		return 0
	}
	number, err := strconv.Atoi(values[len(values)-1])
	require.NoError(p.t, err)
	return number
}

func (p *process) await(what string, done func() bool) {
	p.t.Helper()
	require.Eventually(p.t, done, patience, 20*time.Millisecond, "%v: waiting for %s", p.cmd.Args[1:], what)
}

func (p *process) printsMore(label string, n int) {
	p.t.Helper()
	want := len(p.printed(label)) + n
	p.await(label, func() bool { return len(p.printed(label)) >= want })
}

func (p *process) hasSubscribers(n int) {
	p.t.Helper()
	p.await(fmt.Sprint(n, " subscribers"), func() bool { return p.last("subscribers") == n })
}

func (p *process) signal(s syscall.Signal) { require.NoError(p.t, p.cmd.Process.Signal(s)) }

func (p *process) terminate() {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	defer time.AfterFunc(patience, func() { _ = p.cmd.Process.Signal(syscall.SIGQUIT) }).Stop()
	require.NoError(p.t, p.cmd.Wait())
}

// site starts the processes of one feed, with two rails each.
type site struct {
	t             *testing.T
	first, second string
}

func newSite(t *testing.T) site {
	free, err := ports.Free(2)
	require.NoError(t, err)
	return site{t, free[0].String(), free[1].String()}
}

func (s site) server() *process { return s.slowServer(0) }

func (s site) slowServer(load time.Duration) *process {
	return launch(s.t, "-rail", s.first, "-rail", s.second, "-every", "2ms", "-load", load.String())
}

func (s site) client(work, every string) *process {
	return launch(s.t, "-rail", "127.0.0.1:0", "-rail", "127.0.0.1:0", "-server", s.first, "-work", work, "-every", every)
}

func TestAFrozenSubscriberSkipsQuotesAndDelaysNoOther(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	s := newSite(t)
	hub, healthy, frozen := s.server(), s.client("0", "1s"), s.client("0", "1s")
	hub.hasSubscribers(2)
	frozen.signal(syscall.SIGSTOP)
	healthy.printsMore("quote", 200)
	seen, current := len(frozen.printed("quote")), healthy.last("quote")
	frozen.signal(syscall.SIGCONT)
	frozen.printsMore("quote", maxLag+1)
	next, err := strconv.Atoi(frozen.printed("quote")[seen+maxLag])
	require.NoError(t, err)
	assert.GreaterOrEqual(t, next, current, "at most maxLag quotes are stale")
}

func TestSubscribersThatLeaveOrCrashAreForgotten(t *testing.T) {
	s := newSite(t)
	hub, leaver, crasher := s.server(), s.client("0", "10ms"), s.client("0", "10ms")
	hub.hasSubscribers(2)
	leaver.terminate()
	hub.hasSubscribers(1)
	crasher.signal(syscall.SIGKILL)
	hub.hasSubscribers(0)
}

func TestAClientSubscribesAgainAfterTheServerCrashes(t *testing.T) {
	s := newSite(t)
	hub, client := s.server(), s.client("0", "10ms")
	hub.hasSubscribers(1)
	hub.signal(syscall.SIGKILL)
	require.Error(t, hub.cmd.Wait())
	s.server().hasSubscribers(1)
	client.printsMore("quote", 2*maxLag)
}

// One client always lags. Just before each restart, another one leaves, crashes or freezes. Some servers take long in Config.Setup.
func TestRestartsHarmNoHealthyClient(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	restarts, load := 3, time.Second
	if os.Getenv("RAILYARD_FULL") == "1" {
		restarts, load = 20, 5*time.Second
	}
	s, random := newSite(t), rand.New(rand.NewPCG(testenv.Seed(t), 0))
	hub, laggard := s.server(), s.client("100ms", "100ms")
	hub.hasSubscribers(1)
	healthy := []*process{s.client("0", "1ms"), s.client("0", "1ms"), s.client("1ms", "20ms")}
	allAreServed := func(others ...*process) {
		hub.hasSubscribers(len(healthy) + len(others))
		for _, p := range slices.Concat(healthy, others) {
			p.printsMore("quote", 2)
			p.printsMore("latest", 1)
		}
	}
	for i := range restarts {
		victim := s.client("0", "10ms")
		allAreServed(laggard, victim)
		victim.signal([]syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGSTOP}[i%3])
		time.Sleep(time.Duration(random.IntN(30)) * time.Millisecond) // varies how much of that the server has noticed
		began := time.Now()
		hub.terminate()
		t.Logf("server %d stopped in %v", i, time.Since(began).Round(time.Millisecond))
		victim.signal(syscall.SIGKILL)
		time.Sleep(time.Duration(i%4) * time.Second) // the server's downtime
		if i%*slowEvery == 0 {
			hub = s.slowServer(load)
		} else {
			hub = s.server()
		}
	}
	allAreServed(laggard)
	for _, p := range healthy {
		p.terminate()
		failed := p.printed("failed")
		t.Logf("%d restarts: %d quotes, %d calls answered, %d failed",
			restarts, len(p.printed("quote")), len(p.printed("latest")), len(failed))
		assert.NotContains(t, strings.Join(failed, "\n"), rma.ErrOutcomeUnknown.Error())
		for _, failure := range failed {
			assert.Contains(t, failure, "the peer is shutting down; the request has not run", "only a call that crosses the announcement of a shutdown fails")
		}
		assert.LessOrEqual(t, len(failed), 10*restarts, "a few rejections may overtake the announcement on the other rail")
		for line := range strings.Lines(p.read(p.log)) {
			assert.Contains(t, line, "INF", "a healthy client does not warn")
		}
	}
}

func TestSecretFileAdmitsOnlyItsHolders(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(file, []byte("\ufeffthe key\r\n"), 0o600))
	s := newSite(t)
	server := launch(t, "-rail", s.first, "-secret-file", file)
	stranger := launch(t, "-server", s.first)
	stranger.await("its rejection", func() bool { return strings.Contains(stranger.read(stranger.log), "secret") })
	t.Setenv("FEED_SECRET", "the key")
	launch(t, "-server", s.first)
	server.hasSubscribers(1)
}
