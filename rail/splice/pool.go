package splice

import (
	"slices"
	"sync"
	"time"
)

const (
	// BufferSize is the capacity of each buffer.
	BufferSize = 1 << 20
	// trimEvery is how long a pool keeps a page that it does not use, at least; at most twice that.
	trimEvery = 250 * time.Millisecond
)

// Pool holds the buffers for one session. It is safe for concurrent use, and needs no closing.
//
// Invariant: a call of trim is pending while the pool has a page or is backing off.
type Pool struct {
	// UnderFilter permits splicing although the process may have a system call filter. Set it before the first Get.
	UnderFilter bool

	usage *Usage

	mu sync.Mutex
	// Owner of the rest: mu.
	pages    []*page
	free     [][]byte // the last is the most likely to be in a CPU cache
	backOff  bool     // there was no page, and the pool asks for none until the next trim
	trimming bool
}

// page is a mapped huge page.
type page struct {
	memory []byte
	usage  *Usage

	// Owner of the rest: Pool.mu.
	lent    int  // buffers
	used    bool // since the last trim
	retired bool // none of its buffers may be lent again
}

// NewPool returns an empty pool.
func NewPool(usage *Usage) *Pool { return &Pool{usage: usage} }

// Get returns an empty buffer, which must be passed to Recycle or Discard. If there is none it returns nil, and the Usage says why.
func (p *Pool) Get() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.free) == 0 && !p.grow() {
		return nil
	}
	last := len(p.free) - 1
	b := p.free[last]
	p.free = p.free[:last]
	pg := process.find(b)
	pg.lent++
	pg.used = true
	return b[:0]
}

// Recycle takes back a buffer that was never sent, or whose bytes the peer's process has acknowledged.
func (p *Pool) Recycle(b []byte) { p.takeBack(b, true) }

// Discard takes back a buffer whose bytes the peer may still receive and use.
func (p *Pool) Discard(b []byte) { p.takeBack(b, false) }

func (p *Pool) takeBack(b []byte, reusable bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	pg := process.find(b)
	pg.lent--
	if reusable && !pg.retired {
		p.free = append(p.free, b)
	} else {
		p.retire(pg)
	}
}

// grow reports whether it has added a page. It releases mu meanwhile, since the kernel may take milliseconds to find one.
func (p *Pool) grow() bool {
	if p.backOff {
		return false
	}
	p.mu.Unlock()
	pg, err := process.mapPage(p.usage, p.UnderFilter)
	p.mu.Lock()
	if !p.trimming {
		p.trimming = true
		time.AfterFunc(trimEvery, p.trim)
	}
	if err != nil {
		p.usage.Copied(err)
		p.backOff = true
		return false
	}
	p.pages = append(p.pages, pg)
	p.free = slices.AppendSeq(p.free, slices.Chunk(pg.memory, BufferSize))
	return true
}

// retire stops using a page, and unmaps it unless a buffer is still lent. Unmapping only a part would split it into small pages.
func (p *Pool) retire(pg *page) {
	pg.retired = true
	p.free = slices.DeleteFunc(p.free, func(b []byte) bool { return process.find(b) == pg })
	if pg.lent == 0 {
		p.pages = slices.DeleteFunc(p.pages, func(other *page) bool { return other == pg })
		process.unmapPage(pg)
	}
}

// trim gives back the pages that have been idle since its previous call.
func (p *Pool) trim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pg := range slices.Clone(p.pages) {
		if pg.lent == 0 && !pg.used {
			p.retire(pg)
		}
		pg.used = false
	}
	p.backOff = false
	p.trimming = len(p.pages) > 0
	if p.trimming {
		time.AfterFunc(trimEvery, p.trim)
	}
}

// Owns reports whether b lies in a buffer that a Pool has lent.
func Owns(b []byte) bool { return process.find(b) != nil }
