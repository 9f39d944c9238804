package actors

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/rma"
)

// boundedPause is the interval at which Node.Send checks a full local mailbox, which has no signal for free space.
const boundedPause = time.Millisecond

// boundedSends lets one Node.Send at a time check a bounded mailbox and post to it. Two that both saw the last free slot would leave one
// spinning in protoactor, past its deadline.
type boundedSends struct {
	posting sync.Map // has the *actor.ActorProcess as a key while a send is in progress
}

// try calls post if the mailbox has space, and reports whether it did.
func (b *boundedSends) try(p *actor.ActorProcess, box protoactor.Mailbox, post func()) bool {
	if box.Detached { // otherwise post may run the actor, which may send to itself
		if _, busy := b.posting.LoadOrStore(p, nil); busy {
			return false
		}
		defer b.posting.Delete(p)
	}
	if box.Full() && !protoactor.Stopping(p) {
		return false
	}
	post()
	return true
}

// sendLocal is Send for a PID of this node. Unless wait is set, a full mailbox is an error at once.
func (n *Node) sendLocal(ctx context.Context, pid *actor.PID, message any, wait bool) error {
	post := func() { n.system.Root.Send(pid, message) }
	var box protoactor.Mailbox
	process, _ := n.system.ProcessRegistry.GetLocal(pid.Id)
	p, isActor := process.(*actor.ActorProcess)
	if isActor {
		box = protoactor.MailboxOf(p)
	}
	if box.Capacity() == 0 || box.Dropping {
		post()
		return nil
	}
	for pause := boundedPause / 64; !n.bounded.try(p, box, post); pause = min(2*pause, boundedPause) {
		if !wait {
			if box.Full() {
				return fmt.Errorf("the mailbox of %s is full: %w", pid.Id, rma.ErrWindowFull)
			}
			runtime.Gosched() // another sender is in the middle of posting
			continue
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("the mailbox of %s is full: %w: %w", pid.Id, rma.ErrWindowFull, ctx.Err())
		}
	}
	return nil
}
