package actors

import (
	"runtime"
	"sync"
	"sync/atomic"

	"railyard/endpoint"
)

// decoders runs the decoding of large messages, which would stop a rail if its reader did it. The credit of the messages bounds the queues.
//
// Invariant: each queue has one goroutine, which runs its jobs in order, and ends with it.
type decoders struct {
	slots  chan struct{} // has an element for each job that is running
	queued atomic.Int64  // len(queues), for readers that need no lock while it is 0

	mu     sync.Mutex
	queues map[decodeKey][]func() // the jobs that have yet to begin
}

// decodeKey names a queue: that of one peer's messages to one target, or to all if target is empty.
type decodeKey struct {
	from   *endpoint.Endpoint
	target string
}

// newDecoders has two slots for each CPU, so that a short job shares one with the long ones instead of waiting for them.
func newDecoders() *decoders {
	return &decoders{slots: make(chan struct{}, 2*runtime.GOMAXPROCS(0)), queues: make(map[decodeKey][]func())}
}

// busy reports whether a job with that key is waiting or running.
func (p *decoders) busy(key decodeKey) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, busy := p.queues[key]
	return busy
}

// add queues a job, which must not panic. It does not block.
func (p *decoders) add(key decodeKey, job func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	jobs, running := p.queues[key]
	p.queues[key] = append(jobs, job)
	if !running {
		p.queued.Add(1)
		go p.run(key)
	}
}

func (p *decoders) run(key decodeKey) {
	for job := p.next(key); job != nil; job = p.next(key) {
		p.slots <- struct{}{}
		job()
		<-p.slots
	}
}

// next removes the first job of a queue. If there is none, it removes the queue and returns nil.
func (p *decoders) next(key decodeKey) func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	jobs := p.queues[key]
	if len(jobs) == 0 {
		delete(p.queues, key)
		p.queued.Add(-1)
		return nil
	}
	job := jobs[0]
	jobs[0] = nil
	p.queues[key] = jobs[1:]
	return job
}
