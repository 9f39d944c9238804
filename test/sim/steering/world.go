package steering

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"railyard/endpoint/session"
	"railyard/rma"
	"railyard/test/internal/steergen"
	"railyard/wire"
)

// load is a closed loop, as in test/lab/measure: each worker repeats one operation, at most once per pace. The operation is a put, or
// a series of messages of which the last is answered.
type load struct {
	workers, messages, size int
	pace                    time.Duration
}

var loads = map[string]load{
	"requests": {workers: 1, messages: 1, size: 2 << 10, pace: 5 * time.Millisecond},
	"messages": {workers: 16, messages: 32, size: 1 << 10},
	"stream":   {workers: 32, messages: 2, size: 16 << 10},
	"put4k":    {workers: 32, size: 4 << 10},
	"serial":   {workers: 1, size: 1 << 20},
	"bulk":     {workers: 8, size: 256 << 10},
}

// world is some senders and one receiver, joined by planes.
type world struct {
	clock
	planes  []*plane
	senders []*sender
	// from and until bound the measurement.
	from, until time.Duration
}

// sender is one session and the workers that load it.
type sender struct {
	w    *world
	ends [2]*end
	load load
	key  rma.Key
	data []byte
	// began is when each worker started its present operation.
	began   []time.Duration
	stopped bool

	// done counts the operations within the measurement, including parts of those that cross its bounds. early covers its first half.
	done, early float64
	latencies   []time.Duration
}

// newNetwork returns a world without senders, and its source of randomness.
func newNetwork(s steergen.Scenario) (*world, *rand.ChaCha8) {
	w := &world{now: time.Second}
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], s.Seed)
	source := rand.NewChaCha8(seed)
	for _, r := range s.Rails {
		w.planes = append(w.planes, newPlane(&w.clock, rand.New(source), r))
	}
	return w, source
}

func newWorld(s steergen.Scenario) *world {
	w, source := newNetwork(s)
	l, random := loads[s.Load], rand.New(source)
	for range s.Senders {
		regions := rma.NewTable(source, 0)
		region, err := regions.Register(make([]byte, l.size), rma.RemoteWrite)
		check(err)
		n := &sender{w: w, load: l, key: region.Key(), data: make([]byte, l.size), began: make([]time.Duration, l.workers)}
		n.ends = [2]*end{newEnd(&w.clock, true, len(s.Rails), rma.NewTable(source, 0)), newEnd(&w.clock, false, len(s.Rails), regions)}
		n.ends[0].deliver, n.ends[1].deliver = n.answered, n.serve
		w.senders = append(w.senders, n)
		w.after(seconds(random.Float64()/5), n.start)
	}
	return w
}

func (n *sender) start() {
	for i, p := range n.w.planes {
		dial(n.ends, wire.RailID(i), p)
	}
	for worker := range n.load.workers {
		n.begin(worker)
	}
}

func (n *sender) begin(worker int) {
	if n.stopped {
		return
	}
	e := n.ends[0]
	n.began[worker] = n.w.now
	if n.load.messages == 0 {
		e.Start(n.w.now, &session.Op{Kind: session.Put, Region: n.key.Region(), Token: n.key.Token(), Data: n.data,
			User: func() { n.finish(worker) }})
	}
	for left := n.load.messages - 1; left >= 0; left-- {
		n.data[0], n.data[1] = byte(left), byte(worker)
		e.send(n.data)
	}
	e.carryOut()
}

// serve answers the last message of a series.
func (n *sender) serve(payload []byte) {
	if left, worker := payload[0], payload[1]; left == 0 {
		n.w.after(wakeup, func() {
			n.ends[1].send([]byte{worker})
			n.ends[1].carryOut()
		})
	}
}

func (n *sender) answered(payload []byte) {
	worker := int(payload[0])
	n.w.after(wakeup, func() { n.finish(worker) })
}

func (n *sender) finish(worker int) {
	w, began := n.w, n.began[worker]
	next := max(w.now, began+n.load.pace)
	if inside := min(next, w.until) - max(began, w.from); inside > 0 {
		n.done += float64(inside) / float64(next-began)
		n.early += float64(max(min(next, (w.from+w.until)/2)-max(began, w.from), 0)) / float64(next-began)
		n.latencies = append(n.latencies, w.now-began)
	}
	w.after(next-w.now, func() { n.begin(worker) })
}

// result is a measurement. early is the bytes per second that puts have delivered in its first half.
type result struct {
	steergen.Result
	early float64
}

// measure runs the world for d, and then until the operations that began meanwhile have ended. trace, if not nil, is called each second.
func (w *world) measure(d time.Duration, trace func()) (r result) {
	w.from, w.until = w.now, w.now+d
	for _, n := range w.senders {
		n.done, n.early, n.latencies = 0, 0, nil
	}
	w.run(d, trace)
	var all []time.Duration
	for _, n := range w.senders {
		for slices.Min(n.began) < w.until {
			if w.runFor(100 * time.Millisecond); w.now > w.until+time.Hour {
				panic("an operation never ends")
			}
		}
		r.PerSecond += n.done / d.Seconds()
		r.early += n.early * float64(n.load.size) / (d / 2).Seconds()
		all = append(all, n.latencies...)
	}
	slices.Sort(all)
	r.P99 = all[len(all)*99/100]
	return r
}

func (w *world) run(d time.Duration, trace func()) {
	for ; d > 0; d -= time.Second {
		if w.runFor(min(d, time.Second)); trace != nil {
			trace()
		}
	}
}

// lane returns a rail as the first sender sees it.
func (w *world) lane(id int) *session.Lane { return w.senders[0].ends[0].Lane(wire.RailID(id)) }

func (w *world) String() string {
	var line strings.Builder
	fmt.Fprintf(&line, "%4.0f s", w.now.Seconds()-1)
	for i := range w.planes {
		l := w.lane(i)
		fmt.Fprintf(&line, " | weight %.1f, %5.1f Mbit/s, %6d kB", l.Weight(), l.Rate*8/1e6, l.BytesOut/1000)
	}
	return line.String()
}
