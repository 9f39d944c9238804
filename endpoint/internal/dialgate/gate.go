package dialgate

import (
	"context"
	"sync"
	"time"

	"railyard/internal/base/cause"
	"railyard/internal/base/runqueue"
)

// Class selects the pool of an attempt.
type Class uint8

const (
	// Urgent is the first attempt for an address or a rail, or any attempt for a peer that has only just fallen silent. The peer that was
	// heard last goes first, so peers that died earlier do not delay it.
	Urgent Class = iota
	// Spare is a probe or a repeated dial for a peer that another rail reaches, or whose host refuses connections.
	Spare
	// Retry is a repeated attempt for a peer that does not answer.
	Retry
	// Awaited is such an attempt for a caller that has had none yet.
	Awaited
	classes
)

// quickFailure separates refusals from timeouts.
const quickFailure = 500 * time.Millisecond

// AfterFailure returns the class of an attempt whose predecessor has failed after the given time. Refusals hardly occupy a pool, so a peer
// that is restarting need not queue behind those that time out.
func AfterFailure(took time.Duration) Class {
	if took < quickFailure {
		return Spare
	}
	return Retry
}

// limits are the sizes of the pools.
var limits = [classes]int{Urgent: 448, Spare: 64, Retry: 128, Awaited: 128}

// A burst of dead peers looks urgent too. Beyond crowded attempts, the pool is therefore filled by one per crowdedGap. An attempt times
// out within about three seconds, which is before the rest of the pool is used up, so a newcomer waits for one gap at most.
const (
	crowded    = 128
	crowdedGap = 10 * time.Millisecond
)

// The time between two starts is lag² / lagUnit, where lag is how long a goroutine waits for a CPU. A busy process is hardly slowed by
// that, and an overloaded one almost stops.
const (
	lagUnit = 2 * time.Millisecond
	// minGap is the shortest gap that is worth a sleep. maxSleep keeps one long lag, as in a pause of the process, from delaying much.
	minGap   = time.Millisecond
	maxSleep = 100 * time.Millisecond
)

// Request describes an attempt.
type Request struct {
	Class Class
	Peer  string
	// Heard is when the peer was last known to be alive, or was first asked for. It orders the Urgent attempts.
	Heard time.Time
	// Moot, if set, reports whether the attempt is no longer needed. It is called without a lock; see [Gate.Review].
	Moot func() bool
}

// Gate admits attempts. It is safe for concurrent use.
type Gate struct {
	start func(func())
	lag   func() time.Duration

	mu          sync.Mutex
	queues      [classes]queue
	running     [classes]int
	turn        Class     // the class that the pacer has served last
	crowdedNext time.Time // when the next attempt may enter a crowded pool
	pacing      bool      // the pacer's goroutine is running
}

// New returns a Gate. start runs a function in a new goroutine, which ends soon after no attempt waits any more.
func New(start func(func())) *Gate {
	g := &Gate{start: start, lag: runqueue.Lag}
	g.queues[Urgent].byRecency = true
	return g
}

// Enter waits until the attempt may start, or is moot. Unless ctx ends first, the caller must call leave when the attempt is over.
func (g *Gate) Enter(ctx context.Context, r Request) (leave func(), err error) {
	w := &waiter{Request: r, admitted: make(chan struct{})}
	g.change(func() { g.queues[r.Class].push(w) })
	g.admitIfMoot(w)
	leave = sync.OnceFunc(func() { g.change(func() { g.running[r.Class]-- }) })
	select {
	case <-w.admitted:
		return leave, nil
	case <-ctx.Done():
	}
	g.mu.Lock()
	waited := g.queues[r.Class].remove(w)
	g.mu.Unlock()
	if !waited {
		return leave, nil
	}
	return nil, Abandoned(ctx)
}

// Abandoned returns the error of a wait for the gate whose context has ended.
func Abandoned(ctx context.Context) error {
	return cause.New("waiting behind this node's other connection attempts", ctx.Err())
}

// Review releases those of a peer's waiting attempts that have become moot.
func (g *Gate) Review(peer string) {
	var waiters []*waiter
	g.mu.Lock()
	for c := range classes {
		waiters = append(waiters, g.queues[c].waiting(peer)...)
	}
	g.mu.Unlock()
	for _, w := range waiters {
		g.admitIfMoot(w)
	}
}

func (g *Gate) admitIfMoot(w *waiter) {
	if w.Moot == nil || !w.Moot() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.queues[w.Class].remove(w) {
		g.admit(w)
	}
}

// admit lets a waiter start. Called with the lock held.
func (g *Gate) admit(w *waiter) {
	g.running[w.Class]++
	close(w.admitted)
}

// change calls f under the lock. It then admits the next attempt of each class that has none running, and leaves others to the pacer.
func (g *Gate) change(f func()) {
	g.mu.Lock()
	f()
	for c := range classes {
		if g.running[c] == 0 && !g.queues[c].empty() {
			g.admit(g.queues[c].pop())
		}
	}
	start := !g.pacing && g.anyAdmissible()
	g.pacing = g.pacing || start
	g.mu.Unlock()
	if start {
		g.start(g.pace)
	}
}

// admissible reports whether a class has a waiter and a free place. Called with the lock held.
func (g *Gate) admissible(c Class) bool { return !g.queues[c].empty() && g.running[c] < limits[c] }

func (g *Gate) anyAdmissible() bool {
	return g.admissible(Urgent) || g.admissible(Spare) || g.admissible(Retry) || g.admissible(Awaited)
}

// pace admits one attempt after another, for as long as there is one to admit.
func (g *Gate) pace() {
	progress := 0.0 // the part of a gap that has passed
	for more := true; more; {
		lag := g.lag()
		if gap := float64(lag) * float64(lag) / float64(lagUnit); gap < float64(minGap) {
			progress = 1
		} else {
			sleep := min(gap*(1-progress), float64(maxSleep))
			time.Sleep(time.Duration(sleep))
			progress += (sleep + float64(lag)) / gap
		}
		due := progress >= 1
		if due {
			progress = 0
		}
		var wait time.Duration
		wait, more = g.step(due)
		time.Sleep(wait)
	}
}

// step admits an attempt of the next class, if one is due. It returns how long to wait for a crowded pool, and whether to go on.
func (g *Gate) step(due bool) (wait time.Duration, more bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := Class(0); due && i < classes; i++ {
		c, now := (g.turn+1+i)%classes, time.Now()
		if !g.admissible(c) {
			continue
		}
		if c == Urgent && g.running[c] >= crowded {
			if wait = g.crowdedNext.Sub(now); wait > 0 {
				continue
			}
			g.crowdedNext = now.Add(crowdedGap)
		}
		g.turn, wait = c, 0
		g.admit(g.queues[c].pop())
		break
	}
	g.pacing = g.anyAdmissible()
	return wait, g.pacing
}
