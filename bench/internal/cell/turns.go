package cell

import (
	"context"
	"errors"
	"time"
)

// The speed of a shared machine changes by a fifth within half a second. Contenders that alternate faster than that meet the same speeds.
const (
	turnTime = 40 * time.Millisecond
	// turnLead passes before a turn is measured. It lets the previous contender's operations end, and this one's pipeline fill.
	turnLead = 10 * time.Millisecond
)

// TakesTurns reports whether the load can be measured in short turns. Its figure must be a rate, its operations much shorter than a
// turn, and its processes idle while it is paused. Actors are not: their garbage would be collected during the others' turns.
func (s Spec) TakesTurns() bool {
	fits := s.Size <= 4<<20
	if s.Window == 1 { // smaller ones are measured for their latency
		fits = s.Size >= 64<<10 && s.Size <= 16<<20
	}
	return (s.Load == Put || s.Load == Get || s.Load == Copy && s.Callers == 1) && fits && s.Crowd == 0 && s.Mbit == 0
}

// contestant is a cell that takes turns.
type contestant struct {
	*pair
	total [2]Mark // the sums over its turns
	err   error
}

// RunInTurns is like Run for several cells at once, whose loads alternate until each has run for its Time. It returns a result and an
// error for each.
func RunInTurns(ctx context.Context, cells []Cell) ([]Result, []error) {
	all := make([]contestant, len(cells))
	for i, c := range cells {
		x := &all[i]
		if x.pair, x.err = c.launch(ctx); x.err == nil {
			defer x.end()
			x.err = x.setPaused(true)
		}
	}
	for running := true; running; {
		running = false
		for i, c := range cells {
			if x := &all[i]; x.err == nil && x.needsTurn(c) {
				x.err, running = x.takeTurn(ctx, min(turnTime, c.Time)), true
			}
		}
	}
	results, errs := make([]Result, len(cells)), make([]error, len(cells))
	for i, x := range all {
		if errs[i] = x.err; x.err == nil {
			results[i], errs[i] = between(cells[i].Spec, [2]Mark{}, x.total)
		}
	}
	return results, errs
}

// needsTurn reports whether the cell's time is not up. On a busy machine it gets more, until an operation has ended.
func (x *contestant) needsTurn(c Cell) bool {
	spent := time.Duration(x.total[0].Now)
	return spent < c.Time || x.total[0].Bytes+x.total[1].Bytes == 0 && spent < c.Time+longest
}

func (x *contestant) takeTurn(ctx context.Context, d time.Duration) error {
	if err := errors.Join(x.setPaused(false), sleep(ctx, turnLead)); err != nil {
		return err
	}
	before, err := x.ask(ctx, doMark)
	if err != nil {
		return err
	}
	if err := sleep(ctx, d); err != nil {
		return err
	}
	after, err := x.ask(ctx, doMark)
	if err != nil {
		return err
	}
	for i := range x.total {
		sum := &x.total[i]
		sum.Now += after[i].Now - before[i].Now
		sum.Bytes += after[i].Bytes - before[i].Bytes
		sum.CPU += after[i].CPU - before[i].CPU
		sum.At = sum.Now
	}
	return x.setPaused(true)
}
