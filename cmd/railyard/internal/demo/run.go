package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"railyard/cmd/railyard/internal/sabotage"
	"railyard/cmd/railyard/internal/script"
	"railyard/internal/support/clock"
	"railyard/internal/support/load"
	"railyard/internal/support/ports"
	"railyard/rail"
	"railyard/rail/faultproxy"
)

// Options of a run.
type Options struct {
	Rails int
	// Ports are pairs of RDMA ports, the first rails; the other rails are TCP over virtual cables.
	Ports Ports
	// Load is the share of the usual load, above 0. 0: all of it.
	Load     float64
	Pairs    int
	Steps    []script.Step
	Seed     uint64
	Sabotage sabotage.Kind
	Second   []string // the arguments that make this program call Serve
	JSON     bool
	// Page is where a page shows the run and takes cuts and heals, host:port; then no script is played. Empty: none. Browse is
	// told its URL.
	Page   string
	Browse func(url string)
	Screen Screen
	Err    io.Writer // for what the second process has to complain about
}

// Limits of Options.
const (
	MinRails = 2
	MaxRails = 16
	MinPairs = 1
	MaxPairs = 64
)

// ErrBroken is wrapped by Run's error where a promise was broken.
var ErrBroken = errors.New("a guarantee was violated")

// Sabotage begins when the load has got going, and does a handful of deeds.
const (
	sabotageAfter = time.Second
	sabotageEvery = 400 * time.Millisecond
	sabotageLimit = 5
	sabotageWait  = 30 * time.Second // beyond the script
)

// outageLimit is longer than any time that the default script leaves no rail.
const outageLimit = 30 * time.Second

// What was under way when the sending stopped is waited for, drainWait at most, and not beyond restWait without
// anything arriving.
const (
	drainWait = 30 * time.Second
	restWait  = 5 * time.Second
)

// run is one run of the demo.
type run struct {
	options  Options
	saboteur *sabotage.Saboteur
	cables   []wire
	targets  []string // where the cables lead
	a        *half
	b        *remote
	book     *book
	stage    *stage
	printer  *printer
	began    time.Duration // the load
	service  *service      // nil: a script is played
	live     *live         // nil: a script is played

	mu sync.Mutex
	// Owner: mu.
	summary Summary
}

// Run plays the script and gives what became of it. The error wraps ErrBroken where a promise was broken; other
// errors say that the run did not come to its end.
func Run(ctx context.Context, o Options) (Summary, error) {
	r := &run{options: o, book: newBook(o.Rails), printer: newPrinter(o.Screen, o.JSON)}
	if o.Page != "" {
		r.live = newLive()
		r.book.enough = 0 // the page can stop the load and drain a rail, and a rail that works then carries nothing
	}
	r.summary = Summary{Rails: o.Rails, Pairs: o.Pairs, Seed: o.Seed, Broken: []string{}}
	if o.Sabotage != sabotage.None {
		r.summary.Sabotage = o.Sabotage.String()
	}
	err := r.open(ctx)
	if err == nil {
		err = r.perform(ctx)
	}
	if closeErr := r.close(); closeErr != nil {
		r.summary.Broken = append(r.summary.Broken, "shutdown: "+closeErr.Error())
	}
	if err != nil {
		return r.summary, err
	}
	r.printer.summary(r.summary)
	if len(r.summary.Broken) > 0 {
		return r.summary, fmt.Errorf("%w: %v", ErrBroken, r.summary.Broken)
	}
	return r.summary, nil
}

// open makes the cables, both nodes, and connects them.
func (r *run) open(ctx context.Context) error {
	r.saboteur = sabotage.New(sabotage.Config{
		Kind: r.options.Sabotage, Numbered: load.NumberedName(), Filler: load.FillerName(), Now: clock.Now,
		Start: clock.Now() + sabotageAfter, Every: sabotageEvery, Limit: sabotageLimit,
	})
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // it does not fail: the program would end
	near := setup{Name: "a", OtherName: "b", Secret: secret, Pairs: r.options.Pairs, Seed: 2 * r.options.Seed, Load: r.options.Load,
		Filler: r.options.Sabotage != sabotage.None, Outage: outageLimit}
	if r.options.Page != "" {
		near.Outage = pageOutage
	}
	far := near
	far.Name, far.OtherName, far.Seed = "b", "a", near.Seed+1
	err := r.second(ctx, &near, &far, ports.Free)
	if err != nil {
		return err
	}
	if r.a, err = newHalf(near); err != nil {
		return err
	}
	if r.live != nil {
		r.service = &service{a: r.a, secret: secret}
	}
	r.stage = &stage{
		cables: r.cables, book: r.book, say: r.printer.say, cut: make([]bool, r.options.Rails),
		superseded: r.finish, detected: r.detected,
	}
	return r.connect(ctx)
}

// lays is how often ports are looked for: a free one may be taken before node b listens there.
const lays = 5

// second lays the cables and starts node b.
func (r *run) second(ctx context.Context, near, far *setup, free func(int) ([]netip.AddrPort, error)) error {
	for try := 1; ; try++ {
		targets, err := free(r.options.Rails)
		if err != nil {
			return err
		}
		if err := r.lay(near, far, targets); err != nil {
			return err
		}
		if r.b, err = startRemote(ctx, r.options.Second, *far, r.options.Err); err == nil {
			return nil
		}
		if try == lays || !errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("node b: %w", err)
		}
		if err := r.take(); err != nil {
			return err
		}
		near.Rails, far.Rails = nil, nil
	}
}

// take takes the cables away.
func (r *run) take() error {
	var errs []error
	for _, c := range r.cables {
		errs = append(errs, c.Close())
	}
	r.cables, r.targets = nil, nil
	return errors.Join(errs...)
}

// lay makes the cables and writes them into the two setups.
func (r *run) lay(near, far *setup, targets []netip.AddrPort) error {
	for i, target := range targets {
		var err error
		if i < len(r.options.Ports.Pairs) {
			err = r.layPorts(near, far, i, target.String())
		} else {
			err = r.layCable(near, far, target.String())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) layCable(near, far *setup, target string) error {
	config := faultproxy.Config{Address: "127.0.0.1:0", Target: target}
	if r.options.Sabotage != sabotage.None {
		config.Edit = r.saboteur.Editor
	}
	c, err := faultproxy.Listen(config)
	if err != nil {
		return err
	}
	r.cables, r.targets = append(r.cables, c), append(r.targets, target)
	near.Rails = append(near.Rails, railSetup{Address: "127.0.0.1:0"})
	far.Rails = append(far.Rails, railSetup{Address: target, Advertise: c.Addr()})
	return nil
}

// connect starts the load on both sides; a dials b, over cable 0.
func (r *run) connect(ctx context.Context) error {
	within, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	if err := r.a.start(within, r.cables[r.stage.first].Addr()); err != nil {
		return err
	}
	if _, err := r.b.ask(ctx, request{Do: doStart, Address: r.a.node.Address()}); err != nil {
		return fmt.Errorf("node b: %w", err)
	}
	r.began = clock.Now()
	return nil
}

// perform plays the script, with the monitor and the table beside it, and takes the verdict.
func (r *run) perform(ctx context.Context) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	go func() {
		select {
		case <-r.b.process.Ended():
			abort(errGone)
		case <-ctx.Done():
		}
	}()
	watching, stop := context.WithCancel(ctx)
	var beside sync.WaitGroup
	beside.Go(func() { r.monitor(watching) })
	beside.Go(func() { r.show(watching) })
	var err error
	if r.options.Page != "" {
		err = r.direct(ctx) // nil where it is stopped: that is how it ends
	} else if err = r.stage.play(ctx, r.options.Steps); err == nil {
		err = r.stage.restore(ctx)
	}
	if err == nil {
		err = r.awaitSabotage(ctx)
	}
	stop()
	beside.Wait()
	if err != nil && ctx.Err() == nil {
		return err
	}
	// Interrupted or not, what was sent must arrive: the nodes come to rest in order.
	r.summary.Stopped = err != nil
	for _, c := range r.book.endAll(clock.Now()) {
		r.finish(c)
	}
	for _, c := range r.cables {
		c.Heal()
	}
	r.printer.say("stopping the load and waiting for traffic in flight")
	if rest := r.verdict(context.WithoutCancel(ctx)); rest != nil {
		return errors.Join(err, rest)
	}
	if err != nil {
		r.printer.summary(r.summary)
	}
	return err
}

// awaitSabotage lets the load run on until the sabotage has done its deeds: on a busy machine the script may be over
// before it finds an occasion.
func (r *run) awaitSabotage(ctx context.Context) error {
	if r.options.Sabotage == sabotage.None {
		return nil
	}
	for limit := clock.Now() + sabotageWait; r.saboteur.Deeds() < sabotageLimit && clock.Now() < limit; {
		if err := sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// monitor sees cuts to their ends.
func (r *run) monitor(ctx context.Context) {
	for sleep(ctx, 5*time.Millisecond) == nil {
		rails := r.look()
		for _, c := range r.book.look(clock.Now(), rails) {
			r.finish(c)
		}
	}
}

// look sees the rails as node a has them.
func (r *run) look() []seen {
	rails := make([]seen, len(r.cables))
	for _, status := range r.a.endpoint.Rails() {
		if i := r.railOf(status.Local, status.Remote); i >= 0 {
			rails[i].works = status.State == rail.Up || status.State == rail.Probation
			rails[i].failure = sign{Kind: rail.RailDown.String(), Local: status.Local, Remote: status.Remote, Cause: status.Reason}
			if status.State == rail.Suspect {
				rails[i].failure.Kind = rail.RailSuspect.String()
			}
		}
	}
	for i, c := range r.cables {
		toTarget, toSource := c.Carried()
		rails[i].carried = toTarget + toSource
	}
	return rails
}

// railOf gives the cable that a rail goes through; -1: none.
func (r *run) railOf(local, remote string) int {
	for i, c := range r.cables {
		if a := c.Addr(); local == a || remote == a || local == r.targets[i] || remote == r.targets[i] {
			return i
		}
	}
	return -1
}

// between returns both halves' reports of a period.
func (r *run) between(from, to time.Duration) []report {
	halves := []report{r.a.report(from, to)}
	if b, err := r.b.ask(context.Background(), request{Do: doReport, From: from, To: to}); err == nil {
		halves = append(halves, b.Report)
	} else {
		r.printer.say("no report from node b: %v", err)
	}
	return halves
}

// detected tells whether a node has noticed the cut.
func (r *run) detected(c *cut) bool { return r.recordOf(c).DetectedMs != nil }

func (r *run) recordOf(c *cut) Record {
	return c.complete(r.book.evidence(c, clock.Now(), r.between), func(s sign) bool { return r.railOf(s.Local, s.Remote) == c.record.Rail })
}

// finish completes a cut's record and prints it.
func (r *run) finish(c *cut) {
	record := r.recordOf(c)
	r.mu.Lock()
	r.summary.add(record, c.late)
	r.mu.Unlock()
	r.live.add(record)
	r.printer.record(record)
}

// verdict stops both sides, waits until they are at rest and counts.
func (r *run) verdict(ctx context.Context) error {
	ran := clock.Now() - r.began
	r.a.halt()
	if _, err := r.b.ask(ctx, request{Do: doHalt}); err != nil {
		return fmt.Errorf("stopping the load of node b: %w", err)
	}
	if err := r.drain(ctx); err != nil {
		return err
	}
	// What is late comes now.
	if err := sleep(ctx, watch); err != nil {
		return err
	}
	if err := r.a.side.Finish(); err != nil {
		return err
	}
	if _, err := r.b.ask(ctx, request{Do: doFinish}); err != nil {
		return fmt.Errorf("checking the memory of node b: %w", err)
	}
	both, err := r.both(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.summary.take(both[0].Counters.Add(both[1].Counters), ran)
	r.summary.Notes = slices.Concat(both[0].Notes, both[1].Notes)
	r.summary.Deeds = r.saboteur.Deeds()
	if r.options.Sabotage != sabotage.None && r.summary.Deeds == 0 {
		r.summary.Broken = append(r.summary.Broken, "sabotage: never triggered; use a longer script")
	}
	return nil
}

// drain waits until everything that was sent has arrived, or nothing arrives any more.
func (r *run) drain(ctx context.Context) error {
	var before load.Counters
	began := clock.Now()
	moved := began
	for {
		both, err := r.both(ctx)
		if err != nil {
			return err
		}
		now, c := clock.Now(), both[0].Counters.Add(both[1].Counters)
		if c != before {
			before, moved = c, now
		}
		rest := c.Sent <= c.Delivered && both[0].Pending+both[1].Pending == 0
		if rest || now-moved > restWait || now-began > drainWait {
			return nil
		}
		if err := sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
}

// both asks the two halves.
func (r *run) both(ctx context.Context) ([2]report, error) {
	b, err := r.b.ask(ctx, request{Do: doReport})
	if err != nil {
		return [2]report{}, fmt.Errorf("reading the counters of node b: %w", err)
	}
	return [2]report{r.a.report(0, 0), b.Report}, nil
}

// close ends everything: the nodes first, over whole cables, then those.
func (r *run) close() error {
	var errs []error
	if r.a != nil {
		r.a.expectEnd()
	}
	if r.b != nil {
		_, _ = r.b.ask(context.Background(), request{Do: doPart}) // if it is gone, end says so
	}
	if r.a != nil {
		errs = append(errs, r.a.end())
	}
	if r.b != nil {
		errs = append(errs, r.b.end())
	}
	for _, c := range r.cables {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}
