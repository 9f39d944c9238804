package protoactor

import (
	"reflect"
	"sync/atomic"
	"unsafe"
)

// CacheLine is the usual size of a cache line, and FootprintSize the number of addresses that Footprint returns.
const (
	CacheLine     = 64
	FootprintSize = 12
)

// Footprint returns the addresses that posting to an idle actor.Unbounded mailbox and running it touch, for prefetching. They may
// become stale. For any other mailbox they are zero.
func (m Mailbox) Footprint() [FootprintSize]uintptr {
	if m.unbounded == nil {
		return [FootprintSize]uintptr{}
	}
	u, box := &stock.unbounded, reflect.ValueOf(m.Box).UnsafePointer()
	u.lock.of(m.unbounded).Lock()
	content := *u.content.of(m.unbounded)
	slots := uintptr(unsafe.Pointer(unsafe.SliceData(*u.slots.of(content))))
	u.lock.of(m.unbounded).Unlock()
	context := uintptr(wordsOf(stock.invoker.of(box)).data)
	system := *stock.system.of(box)
	return [FootprintSize]uintptr{
		uintptr(box), uintptr(box) + CacheLine, stock.queueOf(m.Box).Pointer(), uintptr(m.unbounded), uintptr(content),
		slots, slots + CacheLine, slots + 2*CacheLine,
		uintptr(system), uintptr(atomic.LoadPointer(stock.systemHead.of(system))), context, context + CacheLine,
	}
}
