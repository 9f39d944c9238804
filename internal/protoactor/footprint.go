package protoactor

import (
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// CacheLine is the usual size of a cache line, and FootprintSize the most addresses that AppendFootprint appends.
const (
	CacheLine     = 64
	FootprintSize = 20
)

// AppendFootprint appends the addresses that posting to an idle actor and running it touch, for prefetching. They may become stale. It
// knows the mailbox of actor.Unbounded, and the actor behind that of actors.Mailbox.
func (m Mailbox) AppendFootprint(lines []uintptr) []uintptr {
	if own, ok := m.Box.(ownMailbox); ok {
		return appendActor(lines, own.Invoker())
	}
	if m.unbounded == nil {
		return lines
	}
	u, box := &stock.unbounded, reflect.ValueOf(m.Box).UnsafePointer()
	u.lock.of(m.unbounded).Lock()
	content := *u.content.of(m.unbounded)
	slots := uintptr(unsafe.Pointer(unsafe.SliceData(*u.slots.of(content))))
	u.lock.of(m.unbounded).Unlock()
	system := *stock.system.of(box)
	return appendActor(append(lines,
		uintptr(box), uintptr(box)+CacheLine, stock.queueOf(m.Box).Pointer(), uintptr(m.unbounded), uintptr(content),
		slots, slots+CacheLine, slots+2*CacheLine, uintptr(system), uintptr(atomic.LoadPointer(stock.systemHead.of(system))),
	), stock.invoker.of(box))
}

// appendActor appends the addresses of an actor's context, and of its hooks if it has any.
func appendActor(lines []uintptr, invoker *actor.MessageInvoker) []uintptr {
	held, l := observeValue(invoker), &probed().context
	context := wordsOf(&held).data
	if context == nil {
		return lines
	}
	lines = append(lines, uintptr(context), uintptr(context)+CacheLine)
	if wordsOf(&held).methods != hookedMethods {
		return lines
	}
	tap := observe(wordOf(l.props.of(context)))
	for offset := uintptr(0); offset < unsafe.Sizeof(Tap{})+CacheLine; offset += CacheLine { // the hooks' own state follows the Tap
		lines = append(lines, uintptr(tap)+offset)
	}
	if extras := observe(l.extras.of(context)); extras != nil {
		lines = append(lines, uintptr(unsafe.Pointer(l.decorated.of(extras))))
	}
	return lines
}
