package cell

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"time"

	"railyard/internal/support/child"
)

// Patience with a contender's program.
const (
	answerWait = 2 * time.Minute        // a busy machine may keep a program waiting for long
	warmest    = 500 * time.Millisecond // nothing counts until then, or for half of the time
	longest    = time.Minute            // beyond the time that was asked for, until something has ended
)

// sameGC is the environment of every contender.
var sameGC = []string{"GOGC=100", "GOMEMLIMIT=off", "GODEBUG="}

// Cell is what Run runs.
type Cell struct {
	Program string // file of the contender's program
	Spec    Spec
	Time    time.Duration // that is measured
	Papers  *Papers       // where Spec.TLS is set
	Stderr  io.Writer     // of both processes
	// Profiles is a folder for profiles of both sides: CPU, allocations, and what was waited for. They cost time, so the numbers
	// are then no measure. Empty: none.
	Profiles string
	// Server and Driver are where the two processes run.
	Server, Driver Host
}

// Host is a network namespace. The zero value is this process's own.
type Host struct {
	NICs []string // IP addresses
	// Within runs the function that creates a process.
	Within func(create func() error) error
}

// Run runs one cell. When it returns, both processes have ended. ctx ends it early.
// It takes c.Time, and longer where nothing ends in it.
func Run(ctx context.Context, c Cell) (r Result, err error) {
	both, err := c.launch(ctx)
	if err != nil {
		return r, err
	}
	defer both.end()
	before, err := both.ask(ctx, doMark)
	if err != nil {
		return r, err
	}
	for limit := time.Now().Add(c.Time + longest); ; {
		if err := sleep(ctx, c.Time); err != nil {
			return r, err
		}
		after, err := both.ask(ctx, doMark)
		if err != nil {
			return r, err
		}
		if c.Spec.Load == Idle {
			weights, err := both.ask(ctx, doWeigh)
			return rest(before, after, weights), err
		}
		// On a machine that does something else, nothing may have ended yet.
		if r, err = between(c.Spec, before, after); !errors.Is(err, ErrNothing) || time.Now().After(limit) {
			return r, err
		}
	}
}

// pair is the two processes of a cell.
type pair struct{ driver, server *talk }

// launch starts both processes, and returns when the load is warm.
func (c Cell) launch(ctx context.Context) (_ *pair, err error) {
	p := new(pair)
	defer func() {
		if err != nil {
			p.end()
		}
	}()
	if p.server, err = c.start(doServe, c.Server); err != nil {
		return nil, err
	}
	reach, err := p.server.ready(ctx, order{Do: doServe, Setup: c.setup(Reach{}, c.Server)})
	if err != nil {
		return nil, err
	}
	if p.driver, err = c.start(doDrive, c.Driver); err != nil {
		return nil, err
	}
	if _, err := p.driver.ready(ctx, order{Do: doDrive, Setup: c.setup(reach, c.Driver)}); err != nil {
		return nil, err
	}
	return p, sleep(ctx, c.warmUp())
}

func (p *pair) end() {
	for _, t := range [...]*talk{p.driver, p.server} {
		if t != nil {
			t.end()
		}
	}
}

// setPaused has the driver stop or resume starting operations.
func (p *pair) setPaused(paused bool) error {
	if err := p.driver.say.Encode(order{Do: doPause, Paused: paused}); err != nil {
		return fmt.Errorf("the driver cannot be paused or resumed: %w", err)
	}
	return nil
}

func (c Cell) setup(peer Reach, on Host) Setup {
	return Setup{Spec: c.Spec, Peer: peer, Papers: c.Papers, NICs: on.NICs}
}

// talk is a running program.
type talk struct {
	process *child.Process
	say     *json.Encoder
	heard   chan answer // closed when it says no more
}

func (c Cell) start(side string, on Host) (*talk, error) {
	env := append(c.profiling(side), sameGC...)
	if c.Spec.Procs > 0 {
		env = append(env, "GOMAXPROCS="+strconv.Itoa(c.Spec.Procs))
	}
	ended := make(chan struct{})
	if on.Within == nil {
		on.Within = func(create func() error) error { return onReservedThread(create, ended) }
	}
	program := child.Program{Path: c.Program, Env: env, Stderr: c.Stderr}
	var p *child.Process
	create := func() (err error) {
		p, err = program.Start()
		return err
	}
	if err := on.Within(func() error {
		if c.Spec.OneCPU {
			return onOneCPU(create)
		}
		return create()
	}); err != nil {
		return nil, fmt.Errorf("%s: %w", c.Program, err)
	}
	t := &talk{process: p, say: json.NewEncoder(p.In), heard: make(chan answer)}
	go func() {
		defer close(ended)
		defer close(t.heard)
		for in := json.NewDecoder(p.Out); ; {
			var a answer
			if in.Decode(&a) != nil {
				return
			}
			t.heard <- a
		}
	}()
	return t, nil
}

// onReservedThread calls create on a thread that runs nothing else until the process has ended. The kernel kills a child when the thread
// that started it exits, and any other thread may become a network namespace's, and exit with that.
func onReservedThread(create func() error, ended <-chan struct{}) error {
	created := make(chan error)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := create()
		created <- err
		if err == nil {
			<-ended
		}
	}()
	return <-created
}

// end has the program end, in whatever state it is: what it had to say has been heard.
func (t *talk) end() {
	go func() {
		for range t.heard { // what it still says has nobody to hear it
		}
	}()
	_ = t.process.End()
}

func (t *talk) hear(ctx context.Context) (answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, answerWait, fmt.Errorf("the program has said nothing for %v", answerWait))
	defer cancel()
	select {
	case a, ok := <-t.heard:
		switch {
		case !ok:
			return a, errors.New("the program has ended without a word")
		case a.Error != "":
			return a, errors.New(a.Error)
		}
		return a, nil
	case <-ctx.Done():
		return answer{}, context.Cause(ctx)
	}
}

func (t *talk) ready(ctx context.Context, o order) (Reach, error) {
	if err := t.say.Encode(o); err != nil {
		return Reach{}, fmt.Errorf("the program cannot be told to %s: %w", o.Do, err)
	}
	a, err := t.hear(ctx)
	if err != nil {
		return Reach{}, err
	}
	if a.Ready == nil {
		return Reach{}, fmt.Errorf("the program does not say that it is ready to %s", o.Do)
	}
	return *a.Ready, nil
}

// ask has both say something at the same time.
func (p *pair) ask(ctx context.Context, what string) (marks [2]Mark, err error) {
	both := [2]*talk{p.driver, p.server}
	for _, t := range both {
		if err := t.say.Encode(order{Do: what}); err != nil {
			_, last := t.hear(ctx) // it may have said why it has ended
			return marks, fmt.Errorf("a program cannot be asked for its counts: %w", errors.Join(err, last))
		}
	}
	for i, t := range both {
		a, err := t.hear(ctx)
		if err != nil {
			return marks, err
		}
		if a.Mark == nil {
			return marks, errors.New("a program does not tell its counts")
		}
		marks[i] = *a.Mark
	}
	return marks, nil
}

func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the measurement was stopped: %w", context.Cause(ctx))
	}
}

// warmUp is how long a load runs before it is measured. It takes longer to reach each of 10,000 actors, or to fill many
// streams or connections.
func (c Cell) warmUp() time.Duration {
	switch s := c.Spec; {
	case s.Warm > 0:
		return s.Warm
	case s.Load == Ask, s.Load == Spray, s.Load == Copy && s.Callers > 1, s.Load == Call, s.Clients > 0:
		return min(2*c.Time, 3*warmest)
	case s.TakesTurns():
		return min(c.Time/4, warmest/2)
	}
	return min(c.Time/2, warmest)
}
