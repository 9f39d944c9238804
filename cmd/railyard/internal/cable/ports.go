// Package cable cuts the link between two RDMA ports by running a program of the user's.
package cable

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"railyard/rail/faultproxy"
)

// programWait bounds one run of the program that does what is asked to a cable.
const programWait = 30 * time.Second

// Traffic is what a rail carries, as its node counts it: bytes toward the target, bytes back, and those not yet acknowledged.
type Traffic struct{ ToTarget, ToSource, InFlight uint64 }

// Ports is the cable between two RDMA ports: nobody stands in it, so a program of the user's cuts and heals it, which is called with
// the words of a script: PROGRAM cut RAIL FAULT, PROGRAM heal RAIL, PROGRAM slow RAIL BYTES, PROGRAM delay RAIL MILLISECONDS.
// All methods are safe from any goroutine.
type Ports struct {
	Program string
	Rail    int
	Address string         // where the wire-up of the target's port listens
	Traffic func() Traffic // what its rail carries

	mu   sync.Mutex
	errs []error // of the program
}

// Addr is where the target is dialed.
func (p *Ports) Addr() string { return p.Address }

// Carried gives the bytes that went over the rail since the start, in each direction.
func (p *Ports) Carried() (toTarget, toSource uint64) {
	t := p.Traffic()
	return t.ToTarget, t.ToSource
}

// CutBusy cuts the cable once bytes are in flight, or ctx has ended. The blow's time is that of the program's start: nothing is known
// of when within its run the cut takes effect.
func (p *Ports) CutBusy(ctx context.Context, f faultproxy.Fault) faultproxy.CutResult {
	for p.Traffic().InFlight < plenty && ctx.Err() == nil {
		_ = sleep(ctx, time.Millisecond)
	}
	blow := faultproxy.CutResult{At: time.Now(), InFlight: p.Traffic().InFlight}
	p.cut(f)
	return blow
}

func (p *Ports) cut(f faultproxy.Fault) { p.do("cut", strings.Fields(f.String())...) }

// Heal makes the cable whole.
func (p *Ports) Heal() { p.do("heal") }

// Slow limits each direction to so many bytes per second, until Heal.
func (p *Ports) Slow(rate float64) { p.do("slow", strconv.FormatUint(uint64(rate), 10)) }

// Delay makes each packet come so much later, until Heal.
func (p *Ports) Delay(d time.Duration) { p.do("delay", strconv.FormatInt(d.Milliseconds(), 10)) }

// Flap cuts and heals count times, period after period, half of it cut. It ends early with ctx, healed.
func (p *Ports) Flap(ctx context.Context, f faultproxy.Fault, count int, period time.Duration) error {
	for range count {
		p.cut(f)
		err := sleep(ctx, period/2)
		p.Heal()
		if err == nil {
			err = sleep(ctx, period-period/2)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Close gives what went wrong with the program, if anything did: the cable may not have been what the script says.
func (p *Ports) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	errs := p.errs
	p.errs = nil
	return errors.Join(errs...)
}

// maxErrors bounds what is remembered of a program that fails each time.
const maxErrors = 4

func (p *Ports) do(command string, args ...string) {
	ctx, cancel := context.WithTimeout(context.Background(), programWait)
	defer cancel()
	args = slices.Concat([]string{command, strconv.Itoa(p.Rail)}, args)
	said, err := exec.CommandContext(ctx, p.Program, args...).CombinedOutput()
	if err == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.errs) < maxErrors {
		p.errs = append(p.errs, fmt.Errorf("%s %s failed (%s): %w", p.Program, strings.Join(args, " "),
			strings.TrimSpace(string(said)), err))
	}
}

// plenty is how many bytes in flight CutBusy waits for.
const plenty = 64 << 10

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
