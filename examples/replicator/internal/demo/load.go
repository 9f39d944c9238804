package demo

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"railyard/examples/replicator/internal/client"
)

const (
	block   = 4096
	writers = 4
	pause   = 20 * time.Millisecond // before a connection is tried again

	patience = 90 * time.Second // until an operation that no node carries out is an error
)

// load is a client that writes, reads and checks all the time. Each writer has every fourth block, so it knows what is in it. Where the
// connection ends it connects to the next node, and does what it was doing once more.
//
// Owner: whoever called newLoad, who ends it with stop.
type load struct {
	addresses []string
	books     []uint64 // the version of each block that was acknowledged. Owner: the block's writer; after stop, the story
	end       context.CancelFunc
	work      sync.WaitGroup

	mu       sync.Mutex
	conn     *client.Client
	turn     int
	failed   error // Owner: mu; data that was wrong
	longest  time.Duration
	done     int // operations, since the last look
	connects int
}

func newLoad(ctx context.Context, addresses []string, size int64) *load {
	l := &load{addresses: addresses, books: make([]uint64, size/block)}
	ctx, l.end = context.WithCancel(ctx)
	for i := range uint64(writers) {
		l.work.Go(func() { l.write(ctx, i) })
	}
	return l
}

// stop lets each writer finish what it is doing.
func (l *load) stop() error {
	l.end()
	l.work.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed
}

// look gives the longest operation and their number since the last look, those that go on included.
func (l *load) look() (longest time.Duration, operations, connects int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	longest, operations, connects = l.longest, l.done, l.connects
	l.longest, l.done, l.connects = 0, 0, 0
	return longest, operations, connects, l.failed
}

// content is what a version of a block holds; version 0 is zeroes.
func content(at, version uint64) []byte {
	b := make([]byte, block)
	if version == 0 {
		return b
	}
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], at)
	binary.LittleEndian.PutUint64(seed[8:], version)
	_, _ = rand.NewChaCha8(seed).Read(b)
	return b
}

// write is the life of a writer.
func (l *load) write(ctx context.Context, index uint64) {
	rnd := rand.New(rand.NewPCG(index, 1))
	mine := uint64(len(l.books)) / writers
	for ctx.Err() == nil {
		at := rnd.Uint64N(mine)*writers + index
		var err error
		if rnd.IntN(4) == 0 {
			err = l.check(at)
		} else {
			next := l.books[at] + 1
			q := client.Request{Command: client.Write, Offset: int64(at * block), Data: content(at, next), FUA: rnd.IntN(8) == 0}
			if err = l.do(q); err == nil {
				l.books[at] = next
			}
		}
		if err != nil {
			l.mu.Lock()
			l.failed = errors.Join(l.failed, err)
			l.mu.Unlock()
			return
		}
	}
}

// check reads a block, and compares it with the books.
func (l *load) check(at uint64) error {
	got := make([]byte, block)
	if err := l.do(client.Request{Command: client.Read, Offset: int64(at * block), Data: got}); err != nil {
		return err
	}
	if !bytes.Equal(got, content(at, l.books[at])) {
		return fmt.Errorf("block %d does not match its acknowledged version %d", at, l.books[at])
	}
	return nil
}

// everything reads all that was written.
func (l *load) everything() error {
	for at := range l.books {
		if err := l.check(uint64(at)); err != nil {
			return err
		}
	}
	return nil
}

// do carries out a request, on as many connections as it takes, and notes how long that was.
func (l *load) do(q client.Request) error {
	began := time.Now()
	for {
		c, err := l.connection()
		if err == nil {
			err = c.Do(context.Background(), q)
			if errors.Is(err, client.ErrLost) {
				l.lose(c)
			}
		}
		took := time.Since(began)
		l.mu.Lock()
		l.longest = max(l.longest, took)
		if err == nil {
			l.done++
		}
		l.mu.Unlock()
		switch {
		case err == nil:
			return nil
		case errors.Is(err, client.ErrRefused):
			return err
		case took > patience:
			return fmt.Errorf("no node completed the request within %v: %w", patience, err)
		}
		time.Sleep(pause)
	}
}

// connection gives the one that there is, or makes one, to each node in turn.
func (l *load) connection() (*client.Client, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		return l.conn, nil
	}
	address := l.addresses[l.turn%len(l.addresses)]
	l.turn++
	ctx, done := context.WithTimeout(context.Background(), 2*time.Second)
	defer done()
	c, err := client.Dial(ctx, address, volume)
	if err != nil {
		return nil, err
	}
	l.conn = c
	l.connects++
	return c, nil
}

// entry is the node, by its place among the addresses, to which the client was connected last.
func (l *load) entry() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return (l.turn + len(l.addresses) - 1) % len(l.addresses)
}

// lose gives a connection up, once.
func (l *load) lose(c *client.Client) {
	l.mu.Lock()
	if l.conn != c {
		c = nil
	} else {
		l.conn = nil
	}
	l.mu.Unlock()
	if c != nil {
		c.Close()
	}
}
