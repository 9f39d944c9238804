// Package cache is a bounded concurrent map that keeps recently used entries.
package cache

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// Cache remembers about limit values, those asked for lately first. It may forget anything at any time, so what it holds must be cheap to
// make again. All methods may be called from any goroutine, and a hit takes no lock.
//
// Invariant: young and old each hold at most limit values. While either holds more than few, a timer ages them.
type Cache[K comparable, V any] struct {
	limit int
	// mu is held to add an entry, or to replace a generation. A generation is nil while it is empty.
	mu         sync.Mutex
	young, old atomic.Pointer[generation[K, V]]
	aging      bool // Owner: mu
}

// A cache of more than few values forgets those that are not asked for within one to two times maxAge.
const (
	few    = 256
	maxAge = 2 * time.Second
)

// generation is a hash table with linear probing, whose entries are never changed or removed. Every message to one of many actors looks
// its target up here, and a lookup touches fewer cache lines than one in sync.Map.
//
// Invariant: len(slots) is a power of two, and at least twice size.
type generation[K comparable, V any] struct {
	slots []atomic.Pointer[entry[K, V]]
	size  int // Owner: Cache.mu
}

type entry[K comparable, V any] struct {
	hash  uint64
	key   K
	value V
}

// seed is random, so that a peer cannot choose names that collide.
var seed = maphash.MakeSeed()

// New returns an empty cache.
func New[K comparable, V any](limit int) *Cache[K, V] { return &Cache[K, V]{limit: limit} }

// Get returns the value of k, if it is cached.
func (c *Cache[K, V]) Get(k K) (V, bool) {
	hash := maphash.Comparable(seed, k)
	if e := c.young.Load().find(hash, k); e != nil {
		return e.value, true
	}
	if e := c.old.Load().find(hash, k); e != nil {
		return c.put(e), true
	}
	var none V
	return none, false
}

// Put returns the value that is kept for k: v, or the one that another goroutine put first.
func (c *Cache[K, V]) Put(k K, v V) V { return c.put(&entry[K, V]{maphash.Comparable(seed, k), k, v}) }

func (c *Cache[K, V]) put(e *entry[K, V]) V {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.young.Load()
	if first := g.find(e.hash, e.key); first != nil {
		return first.value
	}
	if g = g.with(e); g.size > few && !c.aging {
		c.aging = true
		time.AfterFunc(maxAge, c.age)
	}
	if g.size >= c.limit {
		c.old.Store(g)
		g = nil
	}
	c.young.Store(g)
	return e.value
}

// age drops the old generation, and repeats until the cache is small.
func (c *Cache[K, V]) age() {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.young.Load()
	c.old.Store(g)
	c.young.Store(nil)
	if c.aging = g != nil && g.size > few; c.aging {
		time.AfterFunc(maxAge, c.age)
	}
}

// Clear forgets everything.
func (c *Cache[K, V]) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.old.Store(nil)
	c.young.Store(nil)
}

// DeleteFunc forgets the keys for which del reports true. del must not use the cache.
func (c *Cache[K, V]) DeleteFunc(del func(K) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, at := range []*atomic.Pointer[generation[K, V]]{&c.old, &c.young} {
		var kept *generation[K, V]
		for e := range at.Load().entries {
			if !del(e.key) {
				kept = kept.with(e)
			}
		}
		at.Store(kept)
	}
}

func (g *generation[K, V]) find(hash uint64, k K) *entry[K, V] {
	if g == nil {
		return nil
	}
	for i := hash; ; i++ {
		if e := g.slots[i&uint64(len(g.slots)-1)].Load(); e == nil || e.hash == hash && e.key == k {
			return e
		}
	}
}

func (g *generation[K, V]) entries(yield func(*entry[K, V]) bool) {
	for i := 0; g != nil && i < len(g.slots); i++ {
		if e := g.slots[i].Load(); e != nil && !yield(e) {
			return
		}
	}
}

// with adds an entry with a new key, and returns g or a larger copy of it.
func (g *generation[K, V]) with(e *entry[K, V]) *generation[K, V] {
	const fewestSlots = 4
	if g == nil {
		g = &generation[K, V]{slots: make([]atomic.Pointer[entry[K, V]], fewestSlots)}
	} else if 2*g.size == len(g.slots) {
		full := g
		g = &generation[K, V]{slots: make([]atomic.Pointer[entry[K, V]], 2*len(full.slots))}
		full.entries(func(e *entry[K, V]) bool { g.insert(e); return true })
	}
	g.insert(e)
	return g
}

func (g *generation[K, V]) insert(e *entry[K, V]) {
	for i := e.hash; ; i++ {
		if slot := &g.slots[i&uint64(len(g.slots)-1)]; slot.Load() == nil {
			slot.Store(e)
			g.size++
			return
		}
	}
}
