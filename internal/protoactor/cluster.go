package protoactor

import (
	"reflect"
	"unsafe"
)

// This file reaches into protoactor's cluster. Its functions are generic, because importing that package would add its dependencies for
// every user. For the same reason Check cannot cover these two fields, which are checked when a cluster starts.

// ClusterContext returns the field in which a cluster.Cluster keeps its cluster.Context.
func ClusterContext[Context, Cluster any](c *Cluster) (*Context, error) {
	return clusterField[Context](c, "context")
}

// DivertCluster makes a cluster's gossiper and member list work for private, which is a copy of that cluster. Neither may have started.
// The list is overwritten with a new one, lock included, because others hold its pointer.
func DivertCluster[Cluster, Gossiper, List any](private *Cluster, gossiper *Gossiper, list *List, newList func(*Cluster) *List) error {
	gossiping, err := clusterField[*Cluster](gossiper, "cluster")
	if err != nil {
		return err
	}
	reflect.ValueOf(list).Elem().Set(reflect.ValueOf(newList(private)).Elem())
	*gossiping = private
	return nil
}

func clusterField[T, Struct any](s *Struct, name string) (*T, error) {
	var private field[T]
	f := finder{renamed: renamed.Load()}
	private.find(reflect.TypeOf(s), name, &f)
	if f.err != nil {
		return nil, f.err
	}
	return private.of(unsafe.Pointer(s)), nil
}
