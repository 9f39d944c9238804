package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"railyard/rail"
	"railyard/rail/faultproxy"
)

// phaseOperations is how many operations must succeed before the next fault.
const phaseOperations = 150

// demo is the first member. It runs the load, and causes the faults.
type demo struct {
	*member
	others []*process
	load   *load
}

// runDemo leaves the cleanup after an error to the end of the process.
func runDemo(ctx context.Context) error {
	d := new(demo)
	if err := d.start(ctx); err != nil {
		return err
	}
	fmt.Printf("%d members with 2 rails each; %d keys with values of 4 KiB to 16 MiB\n", memberCount, keyCount)
	l := d.load
	if err := l.each(ctx, l.set); err != nil {
		return err
	}
	if err := d.underLoad(ctx, d.cutRail, d.killMember); err != nil {
		return err
	}
	if err := errors.Join(l.each(ctx, l.set), l.each(ctx, l.get)); err != nil { // no error is tolerated: the lost keys work again
		return err
	}
	if err := d.stop(); err != nil {
		return err
	}
	fmt.Printf("passed: %d sets and %d gets of %d MiB, no wrong value; %d misses or errors, all on the killed member's keys\n",
		l.sets.Load(), l.gets.Load(), l.bytes.Load()>>20, l.tolerated.Load())
	return nil
}

func (d *demo) start(ctx context.Context) error {
	ports, err := freePorts(memberCount)
	if err != nil {
		return err
	}
	for i := 1; i < memberCount; i++ {
		p, err := startProcess(ctx, settings{Index: i, Ports: ports})
		if err != nil {
			return err
		}
		d.others = append(d.others, p)
	}
	if d.member, err = join(0, ports); err != nil {
		return err
	}
	for _, p := range d.others {
		if err := p.awaitReady(); err != nil {
			return err
		}
	}
	d.load = newLoad(d.cache)
	return d.awaitMembers(ctx, memberCount)
}

// stop makes all members leave at once, so that none is left without a quorum.
func (d *demo) stop() error {
	errs := make([]error, len(d.others))
	var stopping sync.WaitGroup
	for i, p := range d.others {
		stopping.Go(func() {
			if err := p.stop(); err != nil {
				errs[i] = fmt.Errorf("member %s: %w", p.address, err)
			}
		})
	}
	err := d.leave()
	stopping.Wait()
	return errors.Join(err, errors.Join(errs...))
}

// underLoad causes the faults in turn, with a phase of load before and after each.
func (d *demo) underLoad(ctx context.Context, faults ...func(context.Context) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var stop atomic.Bool
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			if err := d.load.work(ctx, &stop); err != nil {
				fail(err)
			}
		})
	}
	err := d.phase(ctx)
	for _, fault := range faults {
		if err == nil {
			err = fault(ctx)
		}
		if err == nil {
			err = d.phase(ctx)
		}
	}
	stop.Store(true)
	running.Wait()
	if err != nil {
		return err
	}
	return context.Cause(ctx)
}

func (d *demo) phase(ctx context.Context) error {
	done := func() int64 { return d.load.sets.Load() + d.load.gets.Load() }
	goal := done() + phaseOperations
	if err := await(ctx, "the load", func() bool { return done() >= goal }); err != nil {
		return err
	}
	fmt.Printf("  %d operations verified\n", done())
	return nil
}

// cutRail silently drops the traffic of every member's second rail, as a failed switch would.
func (d *demo) cutRail(ctx context.Context) error {
	subscription, cancel := context.WithCancel(ctx)
	defer cancel()
	events := d.node.Events().Subscribe(subscription)
	fmt.Println("cutting the second rail")
	d.cable.Cut(faultproxy.BlackHole)
	for _, p := range d.others {
		if _, err := fmt.Fprintln(p.in, cutCommand); err != nil {
			return err
		}
	}
	return await(ctx, "the failover", func() bool {
		for len(events) > 0 {
			if (<-events).Kind == rail.RailDown {
				return true
			}
		}
		return false
	})
}

// killMember kills the member that has the most keys.
func (d *demo) killMember(ctx context.Context) error {
	homes := make(map[string][]*record)
	for i := range d.load.records {
		r := &d.load.records[i]
		address := d.cluster.Get(r.key(), entryKind).GetAddress()
		homes[address] = append(homes[address], r)
	}
	victim := slices.MaxFunc(d.others, func(a, b *process) int { return len(homes[a.address]) - len(homes[b.address]) })
	for _, r := range homes[victim.address] {
		r.doomed.Store(true)
	}
	fmt.Printf("killing the member at %s, which has %d keys\n", victim.address, len(homes[victim.address]))
	victim.kill()
	d.others = slices.DeleteFunc(d.others, func(p *process) bool { return p == victim })
	return d.awaitMembers(ctx, memberCount-1)
}
