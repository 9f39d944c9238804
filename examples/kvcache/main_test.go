package main

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/ports"
	"railyard/internal/support/testenv"
	"railyard/rail/faultproxy"
)

var soak = flag.Duration("for", 0, "repeat the faults of TestOnRealProcesses for this long")

// patience is less than OutageLimit, so that a process which waits for that fails.
const patience = 25 * time.Second

func TestMain(m *testing.M) {
	testenv.ServeMain(main)
	m.Run()
}

// process is a run of the program. Its reports and its log go to one file.
type process struct {
	t    *testing.T
	cmd  *exec.Cmd
	file string
}

func launch(t *testing.T, args ...string) *process {
	p := &process{t, exec.CommandContext(t.Context(), testenv.Program(t), args...), filepath.Join(t.TempDir(), "output")}
	out, err := os.Create(p.file)
	require.NoError(t, err)
	defer out.Close()
	p.cmd.Stdout, p.cmd.Stderr = out, out
	require.NoError(t, p.cmd.Start())
	t.Cleanup(func() {
		_ = p.cmd.Wait() // the context has killed it, unless it had ended
		if t.Failed() {
			t.Logf("%v:\n%s", args, p.output())
		}
	})
	return p
}

func (p *process) output() string {
	text, err := os.ReadFile(p.file)
	assert.NoError(p.t, err)
	return string(text)
}

// count returns a counter of the latest report, or -1 if there is none.
func (p *process) count(name string) int {
	all := regexp.MustCompile(`\b`+name+`=(\d+)\s`).FindAllStringSubmatch(p.output(), -1)
	if len(all) == 0 {
		return -1
	}
	n, _ := strconv.Atoi(all[len(all)-1][1])
	return n
}

// progresses waits until a counter has grown.
func (p *process) progresses(name string) {
	p.t.Helper()
	before := max(p.count(name), 0)
	require.Eventually(p.t, func() bool { return p.count(name) > before }, patience, 50*time.Millisecond, "%v: %s", p.cmd.Args[1:], name)
}

// stop ends the process cleanly, and checks that a counter of its last report is zero.
func (p *process) stop(zero string) {
	p.t.Helper()
	require.NoError(p.t, p.cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(p.t, p.cmd.Wait())
	require.Zero(p.t, p.count(zero), "%v: %s", p.cmd.Args[1:], zero)
}

// Each round silences a rail of the decode worker, kills a prefill worker, and then restarts all workers in turn.
func TestOnRealProcesses(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	free, err := ports.Free(4)
	require.NoError(t, err)
	cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: free[3].String()})
	require.NoError(t, err)
	defer cable.Close()
	startPrefiller := func(i int) *process { return launch(t, "-rail", free[i].String(), "-rail", "127.0.0.1:0", "prefill") }
	startDecoder := func() *process {
		return launch(t, "-rail", free[2].String(), "-rail", free[3].String(), "-advertise", cable.Addr(),
			"decode", free[0].String(), free[1].String())
	}
	prefillers, decode := []*process{startPrefiller(0), startPrefiller(1)}, startDecoder()
	load := launch(t, "-rail", "127.0.0.1:0", "-rail", "127.0.0.1:0", "client", free[2].String())

	rounds := 0
	for began := time.Now(); rounds == 0 || time.Since(began) < *soak; rounds++ {
		decode.progresses("answered")
		require.Positive(t, cable.Connections())
		cable.Cut(faultproxy.BlackHole)
		decode.progresses("answered")
		decode.progresses("answered") // the first report may have counted answers from before the cut
		cable.Heal()

		victim := rounds % 2
		require.NoError(t, prefillers[victim].cmd.Process.Kill())
		require.Error(t, prefillers[victim].cmd.Wait())
		decode.progresses("retried")
		prefillers[victim] = startPrefiller(victim)

		for _, i := range []int{victim, 1 - victim} {
			prefillers[i].progresses("filled")
			prefillers[i].stop("unknown")
			prefillers[i] = startPrefiller(i)
		}
		decode.progresses("abandoned")
		decode.stop("leases")
		decode = startDecoder()
	}
	decode.progresses("answered")
	load.stop("wrong")
	decode.stop("leases")
	for _, p := range prefillers {
		p.stop("unknown")
	}
	t.Logf("%d rounds: %d answers right, %d wrong; %d requests canceled, %d refused as busy, %d failed", rounds,
		load.count("right"), load.count("wrong"), load.count("canceled"), load.count("busy"), load.count("failed"))
	require.NotContains(t, load.output(), "outcome unknown")
	require.LessOrEqual(t, load.count("failed"), 2*users*rounds, "only calls that cross the announcement of a shutdown fail")
}

func TestEmptySecretFileIsRefused(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), testenv.Program(t), "-secret-file", os.DevNull, "prefill").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "is empty")
}
