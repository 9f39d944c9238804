package codec

import (
	"reflect"
	"sync"
)

// perType remembers the results of a function of Go types, of which a program has a fixed number. It is safe for concurrent use.
type perType[V any] struct {
	compute func(reflect.Type) V
	results sync.Map
}

func (p *perType[V]) of(t reflect.Type) V {
	result, known := p.results.Load(t)
	if !known {
		result, _ = p.results.LoadOrStore(t, p.compute(t))
	}
	return result.(V)
}
