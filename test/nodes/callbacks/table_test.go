package callbacks

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

var cellLimit = flag.Duration("cell-limit", time.Minute, "the real time after which a cell counts as hanging or spinning")

// column is a kind of bug.
type column struct {
	name  string
	check func(*world, entry)
}

var columns = []column{
	{"always panics", func(w *world, e entry) { w.panics(e, false) }},
	{"panics once", func(w *world, e entry) { w.panics(e, true) }},
	{"blocks", (*world).blocks},
	{"blocks during Shutdown", (*world).blocksDuringShutdown},
	{"calls a peer", (*world).callsPeer},
	{"calls Shutdown", (*world).callsShutdown},
}

const cellVariable = "RAILYARD_CALLBACK_CELL"

func TestTable(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	manual := readManual(t)
	for _, p := range places {
		for _, c := range columns {
			t.Run(p.name+"/"+c.name, func(t *testing.T) {
				e := manual[p.entry]
				if os.Getenv(cellVariable) == t.Name() {
					runCell(t, p, c, e)
					return
				}
				t.Parallel()
				runProcess(t, e.endsProcess() && strings.Contains(c.name, "panics"))
			})
		}
	}
}

func runCell(t *testing.T, p *place, c column, e entry) {
	if p.joins != nil {
		runtime.GOMAXPROCS(1) // protoactor's clusters in one process share a random source that has no lock
	}
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, p)
		defer func() {
			if t.Failed() { // what has failed may never end
				exit("the cell has failed")
			}
		}()
		c.check(w, e)
	})
}

func exit(reason string) {
	fmt.Println("Error:", reason)
	os.Exit(1)
}

func runProcess(t *testing.T, crashes bool) {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run="+pattern, "-test.timeout="+cellLimit.String())
	child.Env = append(os.Environ(), cellVariable+"="+t.Name(), "GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	out, err := child.CombinedOutput()
	if crashes {
		require.Error(t, err)
		require.Regexp(t, "(?s)\npanic: "+bugText+".*applicationBug", string(out))
		return
	}
	require.NoError(t, err, "%.6000s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
}

// panics checks the last column of the manual's table.
func (w *world) panics(e entry, once bool) {
	t := w.t
	w.setBug(applicationBug, once)
	err := w.await("the work", w.provoke())
	time.Sleep(time.Second)
	require.Positive(t, w.runs.Load(), "the callback has not run")
	require.False(t, e.endsProcess(), "the process has not ended")
	assert.Contains(t, e.runsIn, goroutineOf(w.firstStack()))
	switch {
	case e.reachesCaller():
		require.ErrorIs(t, err, errReachedCaller)
	case w.place.fails == nil:
		assert.NoError(t, err)
	default:
		assert.ErrorIs(t, err, w.place.fails)
	}
	if !once {
		assert.Equal(t, e.reachesCaller(), errors.Is(w.await("the work", w.provoke()), errReachedCaller))
		w.checkIdle()
	}
	if once || w.place.vital {
		w.setBug(nil, false)
		time.Sleep(10 * time.Second)
		err := w.await("the work", w.provoke())
		assert.Equal(t, w.place.silences, err != nil, "without the bug: %v", err)
	}
	w.checkHealth()
	if !e.reachesCaller() {
		w.checkLog()
	}
}

// goroutineOf returns the manual's word for the goroutine that has a stack.
func goroutineOf(stack string) string {
	switch has := func(s string) bool { return strings.Contains(stack, s) }; {
	case has("(*activator)"):
		return "spawner"
	case has("railyard/endpoint.(*endpointActor)") || has("railyard/rail.") || has("quietEnd"):
		return "goroutine"
	case has("asCaller"):
		return "caller"
	case has("Invoke"):
		return "actor"
	}
	return "goroutine"
}

// checkLog requires the application's stack, no blame on the library, and few lines.
func (w *world) checkLog() {
	stacks := 0
	for _, line := range w.log.All() {
		text := fmt.Sprint(line.Message, line.ContextMap())
		if strings.Contains(text, "applicationBug") {
			stacks++
		}
		assert.NotRegexp(w.t, "internal panic|please report", fmt.Sprintf("%.400s", text))
	}
	assert.Positive(w.t, stacks, "no line of the log has the application's stack")
	assert.LessOrEqual(w.t, stacks, 5, "lines with the stack")
}

// checkIdle fails if the callback keeps running while nothing happens. A loop without it would stop the clock.
func (w *world) checkIdle() {
	time.Sleep(5 * time.Second)
	before := w.runs.Load()
	time.Sleep(3 * time.Second)
	assert.LessOrEqual(w.t, w.runs.Load()-before, int64(30), "runs in three idle seconds")
}

// checkHealth requires that the host serves the others, also with a pulled cable, and shuts down in time. The bubble finds leaks.
func (w *world) checkHealth() {
	t := w.t
	assert.Empty(t, w.heldUp())
	w.Cut(host, 1)
	time.Sleep(2 * time.Second)
	assert.NoError(t, errors.Join(w.ask(bystander, host), w.ask(host, bystander)), "with a pulled cable")
	if !w.place.restartsHost {
		assert.NoError(t, errorOf(w.Node(bystander).Ask(w.soon(), w.worker, hello)), "another peer's worker")
	}
	w.Heal()
	w.checkIdle()
	began := time.Now()
	assert.NoError(t, w.await("Shutdown", w.shutDown(context.Background())))
	limit := 5 * time.Second
	if w.place.silences { // the actor's requests are waited for
		limit += time.Second
	}
	assert.Less(t, time.Since(began), limit, "Shutdown")
}

func (w *world) shutDown(ctx context.Context) <-chan error {
	result := make(chan error, 1)
	go func() { result <- w.host().Shutdown(ctx) }()
	return result
}

// heldUp returns the manual's words for what the host fails to do within a second.
func (w *world) heldUp() (words []string) {
	switch {
	case w.ask(bystander, host) != nil:
		return []string{allPeers}
	case w.ask(client, host) != nil:
		words = append(words, thatPeer)
	}
	if w.ask(newcomer, host) != nil {
		words = append(words, newPeers)
	}
	if errorOf(w.Node(bystander).Spawn(w.soon(), w.host().Address(), "echo")) != nil {
		words = append(words, spawns)
	}
	if w.place.joins != nil && errorOf(w.askNewGrain(w.soon(), bystander, "echo", hello)) != nil {
		words = append(words, otherKinds)
	}
	return words
}

// block makes the callback run, and wait for release.
func (w *world) block() (result <-chan error, release func()) {
	entered, released := make(chan error), make(chan struct{})
	w.setBug(func() {
		close(entered)
		<-released
	}, true)
	result = w.provoke()
	_ = w.await("the start of the callback", entered)
	return result, func() { close(released) }
}

// blocks requires that no more is held up than the manual says.
func (w *world) blocks(e entry) {
	result, release := w.block()
	time.Sleep(3 * time.Second)
	for _, word := range w.heldUp() {
		assert.Contains(w.t, e.holdsUp, word)
	}
	release()
	assert.NoError(w.t, w.await("the work", result))
	time.Sleep(10 * time.Second)
	w.checkHealth()
}

// blocksDuringShutdown requires that Shutdown keeps its deadline, unless the manual says otherwise.
func (w *world) blocksDuringShutdown(e entry) {
	result, release := w.block()
	ended := w.shutDown(w.within(2 * time.Second))
	time.Sleep(5 * time.Second)
	if len(ended) == 0 {
		assert.Contains(w.t, e.holdsUp, shutdown)
	}
	release()
	_ = w.await("Shutdown", ended)
	_ = w.await("the work", result)
}

// callsPeer requires that a call from the callback is answered, unless the callback holds up that peer. Then it keeps its deadline.
func (w *world) callsPeer(e entry) {
	called := make(chan error, 1)
	w.setBug(func() {
		began := time.Now()
		errOther, errSame := w.ask(host, bystander), w.ask(host, client)
		assert.LessOrEqual(w.t, time.Since(began), 2*time.Second)
		if strings.Contains(e.holdsUp, thatPeer) {
			errSame = nil
		}
		called <- errors.Join(errOther, errSame)
	}, true)
	result := w.provoke()
	assert.NoError(w.t, w.await("the call", called))
	assert.NoError(w.t, w.await("the work", result))
	time.Sleep(10 * time.Second)
	w.checkHealth()
}

// callsShutdown requires that Shutdown returns to the callback although it has no deadline, and that the node ends.
func (w *world) callsShutdown(e entry) {
	returned := make(chan error, 1)
	w.setBug(func() {
		began := time.Now()
		err := w.host().Shutdown(context.Background())
		assert.Less(w.t, time.Since(began), 10*time.Second)
		returned <- err
	}, true)
	result := w.provoke()
	if err := w.await("Shutdown in the callback", returned); err != nil {
		assert.ErrorIs(w.t, err, rma.ErrShutdown)
		assert.Contains(w.t, e.holdsUp, thatPeer)
	}
	_ = w.await("a later Shutdown", w.shutDown(context.Background()))
	_ = w.await("the work", result)
	assert.NoError(w.t, w.ask(client, bystander))
}
