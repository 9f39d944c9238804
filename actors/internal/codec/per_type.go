package codec

import (
	"reflect"
	"sync"
	"sync/atomic"
)

// perType remembers the results of a function of Go types, of which a program has a fixed number. It is safe for concurrent use.
type perType[V any] struct {
	compute func(reflect.Type) V
	results sync.Map
	// first has the first result for each hash of a type's address. It spares most messages the lookup in results.
	first [251]atomic.Pointer[typeResult[V]]
}

type typeResult[V any] struct {
	t     reflect.Type
	value V
}

func (p *perType[V]) of(t reflect.Type) V {
	slot := &p.first[reflect.ValueOf(t).Pointer()%uintptr(len(p.first))]
	if r := slot.Load(); r != nil && r.t == t {
		return r.value
	}
	result, known := p.results.Load(t)
	if !known {
		result, _ = p.results.LoadOrStore(t, p.compute(t))
		slot.CompareAndSwap(nil, &typeResult[V]{t, result.(V)})
	}
	return result.(V)
}
