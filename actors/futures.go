package actors

import (
	"strings"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
)

// futurePrefix begins the ids that protoactor gives to futures, and to nothing else.
const futurePrefix = "future$"

func isFuture(id string) bool { return strings.HasPrefix(id, futurePrefix) }

// isOurFuture tells whether the PID, which may be nil, is a future of this node.
func (n *Node) isOurFuture(pid *actor.PID) bool {
	return pid != nil && isFuture(pid.Id) && n.isLocal(pid.Address)
}

// minSweep is the number of futures below which nobody looks for those that have timed out.
const minSweep = 1024

// futures are this node's futures that wait for an answer from a peer. When its endpoint ends they
// learn at once that none will come.
//
// Invariant: it holds at most twice as many as there are futures that wait, and minSweep.
type futures struct {
	node *Node
	mu   sync.Mutex
	// waiting has the receipt of each future's request, or nil while the future is being failed. A future that timed out stays until the
	// next sweep.
	waiting map[string]*endpoint.Receipt
	sweepAt int
}

// expect returns the receipt for a future's request.
func (f *futures) expect(id string) *endpoint.Receipt {
	receipt := new(endpoint.Receipt)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiting[id] = receipt
	if len(f.waiting) >= f.sweepAt {
		f.sweep()
	}
	return receipt
}

// sweep drops the futures that are over.
func (f *futures) sweep() {
	for id := range f.waiting {
		if _, alive := f.node.system.ProcessRegistry.GetLocal(id); !alive {
			delete(f.waiting, id)
		}
	}
	f.sweepAt = max(minSweep, 2*len(f.waiting))
}

// answered forgets a future whose reply has come, and reports whether the reply may be delivered. Protoactor's futures are not safe
// against two results at once.
func (f *futures) answered(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if receipt, ok := f.waiting[id]; ok && receipt == nil {
		return false
	}
	delete(f.waiting, id)
	return true
}

// fail calls tell, and reports true, if the future still waits.
func (f *futures) fail(id string, tell func()) bool {
	f.mu.Lock()
	waits := f.waiting[id] != nil
	if waits {
		f.waiting[id] = nil
	}
	f.mu.Unlock()
	if waits {
		tell()
		f.mu.Lock()
		delete(f.waiting, id)
		f.mu.Unlock()
	}
	return waits
}

// down fails the futures whose requests the endpoint had accepted, as a dead letter would.
func (f *futures) down(e *endpoint.Endpoint) {
	f.mu.Lock()
	var over []string
	for id, receipt := range f.waiting {
		if receipt != nil && receipt.Endpoint() == e {
			over = append(over, id)
		}
	}
	f.mu.Unlock()
	for _, id := range over {
		f.fail(id, func() {
			if future, ok := f.node.system.ProcessRegistry.GetLocal(id); ok {
				future.SendUserMessage(f.node.system.NewLocalPID(id), &actor.DeadLetterResponse{})
			}
		})
	}
}
