package durable

import (
	"context"
	"runtime"
	"sync"
)

// group runs one operation of the store at a time, for all the grains that have gathered during the last. It never waits for more. It is
// safe for concurrent use.
type group[T any] struct {
	run func([]T) error

	mu      sync.Mutex
	waiting []member[T]
	running bool
}

// member is one grain's part.
type member[T any] struct {
	part T
	size int
	done chan error
}

// do returns when an operation that has begun after the call is over.
func (g *group[T]) do(part T, size int) error { return <-g.begin(part, size) }

// doWithin is like do, but also returns when ctx ends. The operation then goes on, and keeps the part.
func (g *group[T]) doWithin(ctx context.Context, part T, size int) error {
	select {
	case err := <-g.begin(part, size):
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *group[T]) begin(part T, size int) <-chan error {
	done := make(chan error, 1)
	g.mu.Lock()
	g.waiting = append(g.waiting, member[T]{part, size, done})
	if !g.running {
		g.running = true
		go g.drain()
	}
	g.mu.Unlock()
	return done
}

func (g *group[T]) drain() {
	for taken := g.take(); len(taken) > 0; taken = g.take() {
		parts := make([]T, len(taken))
		for i, m := range taken {
			parts[i] = m.part
		}
		err := g.run(parts)
		for _, m := range taken {
			m.done <- err
		}
		runtime.Gosched() // a database in this process leaves the others no turn in which to gather
	}
}

func (g *group[T]) take() []member[T] {
	g.mu.Lock()
	defer g.mu.Unlock()
	count := 0
	for size := 0; count < min(len(g.waiting), maxBatch) && size < maxTurn; count++ {
		size += g.waiting[count].size
	}
	taken := g.waiting[:count:count]
	g.waiting, g.running = append([]member[T](nil), g.waiting[count:]...), count > 0
	return taken
}
