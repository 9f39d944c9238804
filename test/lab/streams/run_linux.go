package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// run is one seed with one number of streams.
type run struct {
	site
	random *rand.Rand
	writer string // the address of the current node
}

func runSeed(seed uint64, streams int, length time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), length+5*time.Minute)
	defer cancel()
	c := config{Seed: seed, Streams: streams, Checksums: seed&2 != 0}
	r := &run{veth: seed&1 != 0, random: rand.New(rand.NewPCG(seed, uint64(streams)))}
	name := fmt.Sprintf("%3d streams, veth %-5t, checksums %-5t", streams, r.veth, c.Checksums)
	defer r.close()
	if err := r.open(ctx, c); err != nil {
		return err
	}
	var err error
	for end := time.Now().Add(length); err == nil && time.Now().Before(end); {
		err = r.session(ctx, min(time.Until(end), 5*time.Second+time.Duration(streams)*50*time.Millisecond))
	}
	t, violation := r.tally(ctx)
	if violation != nil {
		err = violation
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	fmt.Printf("ok  %s: %d MB checked, %d spliced, %d recalled, %d rerouted; %d failovers, %d refused puts, %d abandoned sessions\n",
		name, t.Checked/1e6, t.Spliced/1e6, t.Recalled/1e6, t.Rerouted/1e6, t.Failovers, t.RefusedPuts, t.Sessions)
	if t.Spliced == 0 && t.CopyReason != "" {
		fmt.Println("    splicing was not tested:", t.CopyReason)
	}
	return nil
}

func (r *run) tally(ctx context.Context) (tally, error) {
	written, writeErr := tallyCommand.Call(ctx, r.ends[lab.A], nodeproc.None{})
	read, readErr := tallyCommand.Call(ctx, r.ends[lab.B], nodeproc.None{})
	written.Checked = read.Checked
	return written, errors.Join(readErr, writeErr)
}

// session takes a new writer through faults, and abandons it.
func (r *run) session(ctx context.Context, length time.Duration) (err error) {
	if r.writer, err = writeCommand.Call(ctx, r.ends[lab.A], r.ends[lab.B].Address); err != nil {
		return err
	}
	if err := r.tellWriter(ctx, advanceCommand); err != nil {
		return err
	}
	for end := time.Now().Add(length); time.Now().Before(end); {
		if err := r.fault(); err != nil {
			return err
		}
		r.sleep(100, 500)
		if _, err := r.tally(ctx); err != nil {
			return err
		}
	}
	if err := r.tellWriter(ctx, advanceCommand); err != nil {
		return err
	}
	return r.abandon(ctx)
}

func (r *run) tellWriter(ctx context.Context, commands ...nodeproc.Command[nodeproc.None, nodeproc.None]) error {
	for _, c := range commands {
		if _, err := c.Call(ctx, r.ends[lab.A], nodeproc.None{}); err != nil {
			return err
		}
	}
	return nil
}

// sleep takes its bounds in milliseconds.
func (r *run) sleep(least, most int) {
	time.Sleep(time.Duration(least+r.random.IntN(most-least)) * time.Millisecond)
}

func (r *run) fault() error {
	side := lab.Side(r.random.IntN(2))
	switch r.random.IntN(8) {
	case 0:
		return r.block(side, true, 10, 50)
	case 1: // a silent cut, which ends in a failover
		return r.block(side, false, 500, 1000)
	case 2:
		return r.frozen(side, func() error {
			r.sleep(10, 200)
			return nil
		})
	default: // a stall, after which recalled frames arrive
		return r.block(lab.B, false, 15, 100)
	}
}

func (r *run) block(side lab.Side, withReset bool, least, most int) error {
	if err := r.hosts[side].Block(r.address(side, r.random.IntN(2)), withReset); err != nil {
		return err
	}
	r.sleep(least, most)
	return r.hosts[side].Unblock()
}

func (r *run) frozen(side lab.Side, meanwhile func() error) error {
	if err := r.ends[side].Pause(); err != nil {
		return err
	}
	return errors.Join(meanwhile(), r.ends[side].Resume())
}

// abandon makes puts fail while the reader's sockets hold their pages. Before the reader goes on, the writer's process fills the same
// addresses with other data. No reset reaches the reader, so it has no reason to distrust what it has.
func (r *run) abandon(ctx context.Context) error {
	if _, err := tolerateCommand.Call(ctx, r.ends[lab.B], r.writer); err != nil {
		return err
	}
	if err := r.ends[lab.A].Pause(); err != nil {
		return err
	}
	r.sleep(20, 40) // the reader catches up, which gives the writer credit
	err := r.frozen(lab.B, func() error {
		if err := r.ends[lab.A].Resume(); err != nil {
			return err
		}
		r.sleep(30, 60)
		for rail := range 2 {
			if err := r.hosts[lab.B].Block(r.address(lab.B, rail), false); err != nil {
				return err
			}
		}
		if err := r.tellWriter(ctx, abandonCommand, idleCommand); err != nil {
			return err
		}
		if _, err := writeCommand.Call(ctx, r.ends[lab.A], ""); err != nil {
			return err
		}
		return r.tellWriter(ctx, advanceCommand, abandonCommand)
	})
	r.sleep(200, 300)
	return errors.Join(err, r.hosts[lab.B].Unblock())
}
