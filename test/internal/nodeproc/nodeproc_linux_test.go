package nodeproc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

const (
	count   Command[int, int]   = "count"
	block   Command[None, None] = "block"
	release Command[None, None] = "release"
	fail    Command[None, None] = "fail"
	crash   Command[None, None] = "crash"
	counted Event[int]          = "counted"
)

// startChild takes the address to report. Two addresses select a failure.
func startChild(s *Server, address string) (string, error) {
	switch address {
	case "bad start":
		return "", errors.New("no such address")
	case "bad stop":
		s.OnStop = func() error { return errors.New("still busy") }
	}
	count.Handle(s, func(n int) (int, error) {
		fmt.Println("a stray print")
		for i := range n {
			counted.Send(s, i)
		}
		return n, nil
	})
	gate := make(chan None)
	block.Handle(s, func(None) (None, error) { return <-gate, nil })
	release.Handle(s, func(n None) (None, error) { gate <- n; return n, nil })
	fail.Handle(s, func(n None) (None, error) { return n, errors.New("on purpose") })
	crash.Handle(s, func(None) (None, error) { panic("on purpose") })
	return address, nil
}

func TestMain(m *testing.M) {
	Serve(startChild)
	goleak.VerifyTestMain(m)
}

func start(t *testing.T, address string, listeners ...Listener) (*Process, *strings.Builder) {
	t.Helper()
	stderr := new(strings.Builder)
	p, err := Start(t.Context(), address, Options{Stderr: stderr, Listeners: listeners})
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	require.Equal(t, address, p.Address)
	return p, stderr
}

func TestEventsArriveBeforeTheReply(t *testing.T) {
	var events []int
	p, stderr := start(t, "a:1", counted.Listen(func(i int) { events = append(events, i) }))
	n, err := count.Call(t.Context(), p, 3)
	require.NoError(t, err)
	assert.Equal(t, 3, n)
	assert.Equal(t, []int{0, 1, 2}, events)
	require.NoError(t, p.Stop(t.Context()))
	assert.Contains(t, stderr.String(), "a stray print")
}

func TestCommandsRunConcurrently(t *testing.T) {
	p, _ := start(t, "a:1")
	blocked := make(chan error)
	go func() {
		_, err := block.Call(t.Context(), p, None{})
		blocked <- err
	}()
	_, err := release.Call(t.Context(), p, None{})
	require.NoError(t, errors.Join(err, <-blocked))
}

func TestErrorsReachTheParent(t *testing.T) {
	_, err := Start(t.Context(), "bad start", Options{})
	require.EqualError(t, err, "start: no such address")

	p, stderr := start(t, "bad stop")
	_, err = fail.Call(t.Context(), p, None{})
	require.EqualError(t, err, "fail: on purpose")
	_, err = Command[None, None]("other").Call(t.Context(), p, None{})
	require.EqualError(t, err, "other: unknown command")
	require.ErrorContains(t, p.Stop(t.Context()), "exit status 1")
	assert.Contains(t, stderr.String(), "still busy")
}

func TestCallsFailOnceTheChildHasExited(t *testing.T) {
	p, stderr := start(t, "a:1")
	_, err := crash.Call(t.Context(), p, None{})
	require.ErrorIs(t, err, ErrExited)
	p.Kill()
	assert.Contains(t, stderr.String(), "panic: on purpose")
	_, err = count.Call(t.Context(), p, 0)
	require.ErrorIs(t, err, ErrExited)
}

func TestAPausedChildRepliesAfterResume(t *testing.T) {
	p, _ := start(t, "a:1")
	require.NoError(t, p.Pause())
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := count.Call(ctx, p, 0)
		return errors.Is(err, context.DeadlineExceeded)
	}, time.Minute, time.Millisecond)
	require.NoError(t, p.Resume())
	n, err := count.Call(t.Context(), p, 7)
	require.NoError(t, err)
	assert.Equal(t, 7, n, "not the late reply to the abandoned call")
}

func TestUsage(t *testing.T) {
	now, peak, err := Resident(os.Getpid())
	require.NoError(t, err)
	assert.Greater(t, now, uint64(1<<20))
	assert.Greater(t, peak, uint64(1<<20))
	for used := time.Duration(0); used == 0; {
		used, err = CPUTime(os.Getpid())
		require.NoError(t, err)
	}
}
