package durable

import (
	"context"
	"hash/crc32"
)

// This file says what a store keeps, and what each of its operations does. memory.go and sql.go carry that out.
//
// Safety rests on one rule: a write applies only if its grain still has the version that the writer has read. All else that the writer
// has read, it has read after that version. Times are Unix milliseconds, but births are microseconds.

// shards is how many parts the work is polled in. It is part of the stored format.
const shards = 16

// Store keeps durable grains. Create it with [SQL] or [Memory]. It is safe for concurrent use.
type Store struct {
	// Fault is for tests. Set it before the store's first use. It is called before each operation, with "read", "commit", "poll" or
	// "maintain", and with "committed" after a commit has been applied. It may sleep, and its error becomes the operation's. A commit
	// that it delays beyond the member's timeout is still applied afterwards.
	Fault func(step string) error

	tables tables
}

// tables is a database. Each read sees every commit that has ended before it began.
type tables interface {
	// read fills in each query: first the rows, then the receipts, and then the rest.
	read(ctx context.Context, queries []*query) error
	// commit applies those writes whose version is the stored one, together, and sets their passed. They are of different grains. After
	// an error they may have been applied, or still be.
	commit(ctx context.Context, writes []*write) error
	// due returns the grains of those kinds and that shard that have work by now, the earliest first.
	due(ctx context.Context, kinds []string, shard int, failing bool, now int64, limit int) ([]string, error)
	// postpone gives a grain's work that is due by now another time, and a failure.
	postpone(ctx context.Context, grain string, now int64, f failure) error
	// kinds returns those that have work.
	kinds(ctx context.Context) ([]string, error)
	// troubled returns a kind's work that has a failure, or if overdue is not 0, all that is due by then. The data is cut after its type.
	troubled(ctx context.Context, kind string, overdue int64, limit int) ([]work, error)
	// drop removes work unless it has been replaced since, and reports whether it was there. It advances the version of the grain, so
	// that no turn which has read the work commits. It fails with errConflict if the grain has no row.
	drop(ctx context.Context, w work) (bool, error)
	// keep sets a receipt that belongs to no grain.
	keep(ctx context.Context, owner string, r receipt) error
	// sweep deletes some of the receipts and rows that have expired, and raises the floor to their births. It keeps the row of a grain
	// whose messages are undelivered. It reports whether there may be more.
	sweep(ctx context.Context, now int64, limit int) (more bool, err error)
}

// row is a grain's. A grain without one has a version that all of them share, and that rises with each sweep of rows. So no version
// returns after a deletion.
type row struct {
	version int64
	// newest is the latest birth of any receipt that the grain has ever had. Without a row, that is the floor.
	newest int64
	// expires is 0 unless the row holds nothing else.
	expires int64
	data    []byte
}

// receipt is the answer to a call. It never expires if that is 0.
type receipt struct {
	id            string
	born, expires int64
	data          []byte
}

// work is a message for a grain, or without a sender, one of its reminders. The names of a sender's messages are in their order.
type work struct {
	grain, sender, name string
	due                 int64
	data                []byte
	// These are only read. previous is the name of the sender's message before this one, if that is still there.
	previous, failure string
	since             int64
}

// failure postpones work.
type failure struct {
	sender, name string
	text         string
	since, due   int64
}

// query asks about one grain.
type query struct {
	grain string
	// wantsRow asks for row, and wantsData for its data too.
	wantsRow, wantsData bool
	ids                 []string // of receipts
	workBy              int64    // unless it is 0, the work that is due by then
	wantsUndelivered    bool

	row      row
	receipts map[string]receipt
	// floor is no earlier than the birth of any receipt that had been deleted when these were read.
	floor int64
	work  []work
	// moreWork means that some may have been left out, because one read has a limit.
	moreWork    bool
	undelivered int // of the grain's own messages
}

// write is one grain's part of a commit. It is applied in the order of its fields.
type write struct {
	grain string
	row   row // its version is one above the one that was read
	// deletedUntil, unless it is 0, removes the grain's reminders, and has its receipts expire by then.
	deletedUntil int64
	receipts     []receipt
	done         []work // to be removed
	added        []work // a reminder replaces the one with its name; a message is due no sooner than the one before it
	// A failure applies to its own work, if it has a text. A sender's later messages are then due no sooner than its first.
	failures []failure

	size   int
	passed bool
}

// maxWork is how much work one read returns.
const maxWork = 256

func shardOf(grain string) int { return int(crc32.ChecksumIEEE([]byte(grain)) % shards) }

func (s *Store) fault(step string) error {
	if s.Fault == nil {
		return nil
	}
	return s.Fault(step)
}

// do runs an operation with a time limit.
func (s *Store) do(ctx context.Context, step string, operation func(context.Context, tables) error) error {
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	if err := s.fault(step); err != nil {
		return err
	}
	return operation(ctx, s.tables)
}

func (s *Store) read(queries []*query) error {
	return s.do(context.Background(), "read", func(ctx context.Context, t tables) error { return t.read(ctx, queries) })
}

// commit leaves out each write of a grain that an earlier one has too: that is a second activation on this member.
func (s *Store) commit(all []*write) error {
	writes, seen := make([]*write, 0, len(all)), make(map[string]bool, len(all))
	for _, w := range all {
		if !seen[w.grain] {
			writes, seen[w.grain] = append(writes, w), true
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeTime)
	defer cancel()
	if s.Fault == nil {
		return s.tables.commit(ctx, writes)
	}
	result := make(chan error, 1)
	go func() {
		err := s.Fault("commit")
		if err == nil {
			err = s.tables.commit(context.WithoutCancel(ctx), writes)
		}
		if err == nil {
			err = s.Fault("committed")
		}
		result <- err
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
