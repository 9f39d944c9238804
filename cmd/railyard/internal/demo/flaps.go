package demo

import (
	"context"

	"railyard/cmd/railyard/internal/script"
)

// flaps plays the page's steps, with flaps in the background, so that no click waits for one. Owner: that of the stage.
type flaps struct {
	stage *stage
	// ended gets the rail of each flap that has run its course, which the owner then heals.
	ended chan int
	stops map[int]func() // by rail
}

func newFlaps(s *stage) *flaps {
	return &flaps{stage: s, ended: make(chan int), stops: make(map[int]func())}
}

// step is stage.step, which first ends the flaps of the step's rails.
func (f *flaps) step(ctx context.Context, step script.Step) error {
	rails := f.stage.rails(step.Rail)
	if step.Do == script.Cut || step.Do == script.Heal || step.Do == script.Flap {
		f.stop(rails)
	}
	if step.Do != script.Flap {
		return f.stage.step(ctx, step)
	}
	f.stage.beginFlap(ctx, rails, step)
	for _, rail := range rails {
		f.start(ctx, rail, step)
	}
	return nil
}

func (f *flaps) start(ctx context.Context, rail int, step script.Step) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	f.stops[rail] = func() {
		cancel()
		<-done
	}
	go func() {
		defer close(done)
		_ = f.stage.cables[rail].Flap(ctx, faultOf(step.Fault), step.Count, step.Time) // it fails only if ctx has ended
		select {
		case f.ended <- rail:
		case <-ctx.Done():
		}
	}()
}

// stop returns when the flaps of the rails have ended.
func (f *flaps) stop(rails []int) {
	for _, rail := range rails {
		if stop := f.stops[rail]; stop != nil {
			stop()
			delete(f.stops, rail)
		}
	}
}
