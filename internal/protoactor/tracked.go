package protoactor

import (
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// HookAtStop makes an actor get hooks just before it stops, which takes no memory until then. It does nothing for an actor that is being
// spawned, or that Intercept cannot reach.
func HookAtStop(p *actor.ActorProcess) {
	invoker := invokerOf(boxOf(p))
	if invoker == nil {
		return
	}
	attaching.Lock()
	defer attaching.Unlock()
	if c := observeValue(invoker); c != nil && wordsOf(&c).methods == probed().context.methods && !MailboxOf(p).Spawning() {
		publish(&wordsOf(invoker).methods, trackedMethods)
	}
}

// tracked is the context of such an actor, under other methods. A marked one gets its hooks at that time too.
type tracked struct{ _ unsafe.Pointer }

var trackedMethods = func() unsafe.Pointer {
	invoker := actor.MessageInvoker(new(tracked))
	return wordsOf(&invoker).methods
}()

func (c *tracked) InvokeSystemMessage(message any) { (*marked)(c).InvokeSystemMessage(message) }

func (c *tracked) InvokeUserMessage(message any) {
	plainContext(unsafe.Pointer(c)).InvokeUserMessage(message)
}

func (c *tracked) EscalateFailure(reason, message any) {
	plainContext(unsafe.Pointer(c)).EscalateFailure(reason, message)
}
