package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"railyard/examples/replicator/internal/client"
)

// late has a client write over a path that stalls, give up, write the same once more over another path, and then write something newer.
// The path moves again at some moment of that. The newer data have to be there, and to stay.
func (t *trial) late(ctx context.Context) error {
	count := t.count
	if count == 0 {
		count = 1000
	}
	if err := t.cluster.restart(ctx, "--exclusive=false"); err != nil { // otherwise the newer connection would wait for the older
		return err
	}
	primary, _, err := t.roles(ctx)
	if err != nil {
		return err
	}
	good := 0
	var ends [2]int
	for n := range count {
		how, err := t.lateOnce(ctx, primary, uint64(n))
		if err != nil {
			return fmt.Errorf("write %d of %d: %w", n+1, count, err)
		}
		good++
		ends[how]++
	}
	t.say("the newer data stayed: %d of %d (late writes: %d were refused with their connection, %d had landed before the newer one)",
		good, count, ends[lateRefused], ends[lateLanded])
	if ends[lateRefused] == 0 {
		return fmt.Errorf("%w: no write was late", ErrTrial)
	}
	return nil
}

// What became of a late write.
const (
	lateRefused = iota
	lateLanded
)

func (t *trial) lateOnce(ctx context.Context, primary *machine, n uint64) (how int, err error) {
	ctx, done := context.WithTimeout(ctx, longest)
	defer done()
	path := newNetwork()
	defer path.remove()
	direct := "unix:" + primary.socket()
	tapped, err := path.tap(direct)
	if err != nil {
		return 0, err
	}
	rnd := rand.New(rand.NewPCG(n, 5))
	within := func(most time.Duration) time.Duration { return time.Duration(rnd.Int64N(int64(most))) }
	size := []int{block, 8 * block, 64 * block}[rnd.IntN(3)]
	w := rewrite{offset: rnd.Int64N(64) * block,
		old: bytes.Repeat(content(n, 1), size/block), newer: bytes.Repeat(content(n, 2), size/block)}

	slow, err := client.Dial(ctx, tapped, volume)
	if err != nil {
		return 0, err
	}
	defer slow.Close()
	first := make(chan error, 1)
	go func() { first <- slow.Do(ctx, client.Request{Command: client.Write, Offset: w.offset, Data: w.old}) }()
	time.Sleep(within(500 * time.Microsecond)) // it stalls before the write, in it, or after it
	path.cut()
	time.Sleep(2 * time.Millisecond)

	if w.conn, err = client.Dial(ctx, direct, volume); err != nil {
		return 0, err
	}
	defer w.conn.Close()
	moves := time.AfterFunc(within(4*time.Millisecond), path.join) // while the write is repeated or the newer one is made, or after both
	defer moves.Stop()
	if err := w.do(ctx); err != nil {
		return 0, err
	}
	late := <-first // the path moves: everything of the older connection has arrived
	if err := w.check(ctx); err != nil {
		return 0, err
	}
	switch {
	case errors.Is(late, client.ErrLost) && ctx.Err() == nil:
		return lateRefused, nil
	case late != nil:
		return 0, fmt.Errorf("the older connection: %w", late)
	}
	return lateLanded, nil
}

// rewrite is what the newer connection does.
type rewrite struct {
	conn       *client.Client
	offset     int64
	old, newer []byte
}

// do repeats the old write, writes something newer, and looks.
func (w *rewrite) do(ctx context.Context) error {
	for _, data := range [][]byte{w.old, w.newer} {
		if err := w.conn.Do(ctx, client.Request{Command: client.Write, Offset: w.offset, Data: data}); err != nil {
			return fmt.Errorf("the newer connection: %w", err)
		}
	}
	return w.check(ctx)
}

func (w *rewrite) check(ctx context.Context) error {
	got := make([]byte, len(w.newer))
	if err := w.conn.Do(ctx, client.Request{Command: client.Read, Offset: w.offset, Data: got}); err != nil {
		return fmt.Errorf("reading back: %w", err)
	}
	if !bytes.Equal(got, w.newer) {
		return fmt.Errorf("%w: the newer data are gone", ErrTrial)
	}
	return nil
}
