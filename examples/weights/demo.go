package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"railyard/group"
	"railyard/rail/faultproxy"
)

const workerCount = 4

// demo runs the trainer, and causes the faults.
type demo struct {
	*host
	*trainer
	processes       []*process
	steps, verified int
	failures        atomic.Int32 // of live workers
}

// runDemo leaves the cleanup after an error to the end of the process.
func runDemo(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	d := new(demo)
	if err := d.start(ctx); err != nil {
		return err
	}
	for _, s := range []scene{
		{fmt.Sprint(workerCount, " workers with 2 rails each; 47 MiB of weights"), func() error { return nil }, workerCount, 0},
		{"cutting the second rail", d.cutRail, workerCount, 0},
		{"making rank 2 panic", func() error { return d.Send(ctx, d.workers.Members()[2].PID, compute{-1}) }, workerCount, 1},
		{"killing the process of rank 1", func() error { d.processes[1].kill(); return nil }, workerCount - 1, 2},
		{"starting it again", func() (err error) {
			d.processes[1], err = startProcess(ctx, d.processes[1].address)
			return err
		}, workerCount, 2},
	} {
		if err := d.play(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s.title, err)
		}
	}
	err := errors.Join(d.workers.Stop(ctx), d.stop())
	for _, p := range d.processes {
		err = errors.Join(err, p.stop())
	}
	if err == nil {
		fmt.Printf("passed: %d steps, %d results verified\n", d.steps, d.verified)
	}
	return err
}

func (d *demo) start(ctx context.Context) (err error) {
	var addresses []string
	for range workerCount {
		p, err := startProcess(ctx, anyPort)
		if err != nil {
			return err
		}
		d.processes, addresses = append(d.processes, p), append(addresses, p.address)
	}
	if d.host, err = startHost(anyPort); err != nil {
		return err
	}
	var live [workerCount]bool
	d.trainer, err = newTrainer(d.Node, addresses, func(e group.Event) {
		if e.State == group.Restarting && live[e.Rank] {
			d.failures.Add(1)
			fmt.Printf("  rank %d has failed: %.100v\n", e.Rank, e.Err)
		} else if e.State == group.Live && e.Version > 0 {
			fmt.Printf("  rank %d is back, with version %d\n", e.Rank, e.Version)
		}
		live[e.Rank] = e.State == group.Live
	})
	if err != nil {
		return err
	}
	return d.workers.Wait(ctx, workerCount)
}

// scene is a fault, how many workers contribute after it, and how many have failed by then.
type scene struct {
	title             string
	fault             func() error
	workers, failures int
}

// play causes the fault during a step, and trains until two steps have had the expected workers.
func (d *demo) play(ctx context.Context, s scene) error {
	fmt.Println(s.title)
	caused := make(chan error, 1)
	time.AfterFunc(100*time.Millisecond, func() { caused <- s.fault() })
	for good := 0; good < 2; {
		d.steps++
		began := time.Now()
		contributed, err := d.train(ctx, d.steps)
		if err != nil {
			return err
		}
		d.verified += contributed
		fmt.Printf("  step %d: %d workers, %v\n", d.steps, contributed, time.Since(began).Round(time.Millisecond))
		if caused != nil {
			if err := <-caused; err != nil {
				return err
			}
			caused = nil
		} else if failures := int(d.failures.Load()); failures > s.failures {
			return errors.New("a worker has failed without a cause")
		} else if contributed == s.workers && failures == s.failures {
			good++
		}
	}
	return nil
}

// cutRail silently drops the traffic of every node's second rail, as a failed switch would.
func (d *demo) cutRail() (err error) {
	d.cable.Cut(faultproxy.BlackHole)
	for _, p := range d.processes {
		_, errWrite := fmt.Fprintln(p.in)
		err = errors.Join(err, errWrite)
	}
	return err
}
