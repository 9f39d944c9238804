package protoactor

import (
	"reflect"
	"unsafe"
)

// ClusterField returns a private field of type T in a struct of protoactor's cluster. Check cannot cover those, because this package does
// not import the cluster.
func ClusterField[T, Struct any](s *Struct, name string) (*T, error) {
	var private field[T]
	f := finder{renamed: renamed.Load()}
	private.find(reflect.TypeOf(s), name, &f)
	if f.err != nil {
		return nil, f.err
	}
	return private.of(unsafe.Pointer(s)), nil
}
