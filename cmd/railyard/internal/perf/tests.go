package perf

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/internal/support/hist"
	"railyard/rma"
)

// The phases of a test.
const (
	warming int32 = iota
	measuring
	resting
)

// maxFailures ends a sender to which nothing succeeds.
const maxFailures = 1000

// bench is one test under way, at the initiator.
type bench struct {
	o        *Options
	kind     kind
	node     *actors.Node
	system   *actor.ActorSystem
	endpoint *endpoint.Endpoint
	over     <-chan struct{} // closed when the test must end, finished or not
	diary    diary

	key    rma.Key // of the target's region
	slots  uint64  // operations that the region has room for side by side
	test   uint64  // its number at the target
	source []byte  // of all puts and messages: every operation carries the same bytes

	phase   atomic.Int32
	next    atomic.Uint64 // operations started; it says where the next one goes
	live    atomic.Uint64 // operations ended, for the progress line
	senders sync.WaitGroup
	tallies []*tally
	gets    [][]byte // where gets land, in pieces
	came    []uint64 // from where in the region, plus 1, each piece was last read; 0: never. Owner: who fetches into the piece
	base    mark     // before anything was sent
}

// tally is what one sender has counted. Owner: mu, while it sends; whoever has joined it, after.
type tally struct {
	mu         sync.Mutex
	times      hist.Histogram
	ops, bytes uint64
	errors     uint64
	first      error
	verified   uint64 // echoes that were compared
	bad        uint64
}

func (b *bench) tally() *tally {
	t := &tally{}
	b.tallies = append(b.tallies, t)
	return t
}

func (b *bench) running() bool { return b.phase.Load() != resting }

// ended counts an operation that has ended. False: the sender is to give up.
func (b *bench) ended(t *tally, d time.Duration, err error) bool {
	b.live.Add(1)
	if err != nil {
		return t.failed(err)
	}
	if b.phase.Load() == measuring {
		t.mu.Lock()
		t.times.Record(d)
		t.ops++
		t.bytes += uint64(b.o.Size)
		t.mu.Unlock()
	}
	return true
}

func (t *tally) failed(err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.errors++; t.first == nil {
		t.first = err
	}
	return t.errors < maxFailures
}

// place says where the n-th operation goes: the region is used round and round.
func (b *bench) place(n uint64) uint64 { return n % b.slots * uint64(b.o.Size) }

// window runs o.Window callers until the test rests, so that a slow operation holds up no other. call makes one operation for caller i.
func (b *bench) window(t *tally, call func(ctx context.Context, i int) error) {
	for i := range b.o.Window {
		b.senders.Go(func() {
			ctx, cancel := untilClosed(b.over) // its own: callers would contend for a shared channel
			defer cancel()
			for began := time.Now(); b.running() && ctx.Err() == nil; {
				err := call(ctx, i)
				took := time.Since(began)
				if err != nil && ctx.Err() != nil {
					err = fmt.Errorf("an operation was still in flight at the deadline: %w", err)
				}
				if !b.ended(t, took, err) {
					return
				}
				began = began.Add(took)
			}
		})
	}
}

func (b *bench) startPuts() {
	for range b.o.Senders {
		b.window(b.tally(), b.put)
	}
}

// put makes the next put. Where puts are verified the target is told of each, and counts whether each lands once.
func (b *bench) put(ctx context.Context, _ int) error {
	n := b.next.Add(1) - 1
	to := b.place(n)
	if !b.o.Verify {
		return b.endpoint.Put(ctx, b.key, to, b.source)
	}
	counter := actor.NewPID(b.endpoint.Address(), controlName)
	return b.endpoint.Put(ctx, b.key, to, b.source, rma.Notify(counter, &Landed{Test: b.test, Number: n}))
}

func (b *bench) startGets() {
	for s := range b.o.Senders {
		b.window(b.tally(), func(ctx context.Context, i int) error {
			piece, from := s*b.o.Window+i, b.place(b.next.Add(1)-1)
			b.came[piece] = from + 1
			return b.endpoint.Get(ctx, b.key, from, b.gets[piece])
		})
	}
}

// startStreams sends as fast as the target's window allows. What counts is what the target has counted.
func (b *bench) startStreams() {
	for s := range b.o.Senders {
		t := b.tally()
		to := actor.NewPID(b.endpoint.Address(), fmt.Sprintf(sinkName, s))
		// One message for all: it is serialized before Send returns.
		m := &Stream{Padding: b.source, Checked: b.o.Verify}
		if b.o.Verify {
			m.Sum = sumOf(b.source)
		}
		b.senders.Go(func() {
			ctx, cancel := untilClosed(b.over)
			defer cancel()
			for b.running() {
				if err := b.node.Send(ctx, to, m); err != nil {
					if !t.failed(err) {
						return
					}
					continue
				}
				b.next.Add(1)
				b.live.Add(1)
			}
		})
	}
}

func (b *bench) startEchoes() {
	for range b.o.Senders {
		p := &pinger{bench: b, tally: b.tally(), done: make(chan struct{}),
			to: actor.NewPID(b.endpoint.Address(), echoName), message: &Echo{Padding: b.source}}
		b.senders.Go(p.run)
	}
}

// pinger is an actor that sends a message when its last one has come back.
type pinger struct {
	bench   *bench
	tally   *tally
	to      *actor.PID
	message *Echo
	began   time.Time
	done    chan struct{}
}

// run spawns the actor, and returns once it has stopped. Until then it may read the source buffer, which the node's shutdown unmaps.
func (p *pinger) run() {
	root := p.bench.system.Root
	pid := root.Spawn(actor.PropsFromProducer(func() actor.Actor { return p }))
	select {
	case <-p.done:
	case <-p.bench.over:
		root.Stop(pid) // it may be waiting for an answer that does not come
		<-p.done
	}
}

func (p *pinger) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
	case *actor.Stopped:
		close(p.done)
		return
	case *Echo:
		p.bench.ended(p.tally, time.Since(p.began), nil)
		if p.bench.o.Verify {
			p.tally.verified++
			if !bytes.Equal(m.Padding, p.message.Padding) {
				p.tally.bad++
			}
		}
	default:
		return
	}
	if !p.bench.running() {
		ctx.Stop(ctx.Self())
		return
	}
	p.began = time.Now()
	p.bench.next.Add(1)
	ctx.Request(p.to, p.message)
}
