// Package cache is a bounded concurrent map that keeps recently used entries.
package cache

import (
	"sync"
	"sync/atomic"
)

// Cache remembers about limit values, those asked for lately first. It may forget anything at any
// time: what it holds must be cheap to make again. All methods may be called from any goroutine; a
// hit takes no lock.
//
// Invariant: young and old together hold at most 2*limit values and as many more as there are
// goroutines in put.
type Cache[K comparable, V any] struct {
	limit int64
	// mu is held to change the generations.
	mu         sync.Mutex
	young, old atomic.Pointer[generation]
}

type generation struct {
	values sync.Map
	size   atomic.Int64
}

// New returns an empty cache.
func New[K comparable, V any](limit int) *Cache[K, V] {
	c := &Cache[K, V]{limit: int64(limit)}
	c.young.Store(new(generation))
	c.old.Store(new(generation))
	return c
}

// Get returns the value of k, if it is cached.
func (c *Cache[K, V]) Get(k K) (V, bool) {
	if v, ok := c.young.Load().values.Load(k); ok {
		return v.(V), true
	}
	if v, ok := c.old.Load().values.Load(k); ok {
		return c.Put(k, v.(V)), true
	}
	var none V
	return none, false
}

// Put returns the value that is kept for k: v, or the one that another goroutine put first.
func (c *Cache[K, V]) Put(k K, v V) V {
	g := c.young.Load()
	kept, there := g.values.LoadOrStore(k, v)
	if !there && g.size.Add(1) >= c.limit {
		c.age(g)
	}
	return kept.(V)
}

// Clear forgets everything.
func (c *Cache[K, V]) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.old.Store(new(generation))
	c.young.Store(new(generation))
}

// DeleteFunc forgets the keys for which del reports true.
func (c *Cache[K, V]) DeleteFunc(del func(K) bool) {
	for _, g := range []*generation{c.old.Load(), c.young.Load()} {
		for k := range g.values.Range {
			if !del(k.(K)) {
				continue
			}
			if _, deleted := g.values.LoadAndDelete(k); deleted {
				g.size.Add(-1)
			}
		}
	}
}

// age makes the full generation the old one.
func (c *Cache[K, V]) age(full *generation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.young.Load() == full {
		c.old.Store(full)
		c.young.Store(new(generation))
	}
}
