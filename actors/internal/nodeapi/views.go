package nodeapi

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/eventstream"
	"google.golang.org/protobuf/proto"
)

// Source is a place at which a view can be seen. Each is nearer to the provider than the one before it, and has less of the
// application's code in between.
type Source int32

// The sources of views.
const (
	FromEventStream Source = iota // the actor system's events, with any lookup and provider
	FromMemberList                // protoactor's member list, with grain.Lookup
	FromProvider                  // package membership
)

// Views passes each *cluster.ClusterTopology from the nearest source to the node and to its lookup. Owner: one goroutine at a time
// publishes from that source.
type Views struct {
	stream  eventstream.EventStream
	nearest atomic.Int32
	used    atomic.Bool
	last    atomic.Pointer[proto.Message]
	started atomic.Pointer[func()]
}

// Subscribe calls f with each view, in the provider's goroutine. So f must neither wait nor run the application's code.
func (v *Views) Subscribe(f func(topology proto.Message)) (cancel func()) {
	subscription := v.stream.Subscribe(func(event any) { f(event.(proto.Message)) })
	return func() { v.stream.Unsubscribe(subscription) }
}

// OnStart has the next Attach call f.
func (v *Views) OnStart(f func()) {
	v.used.Store(true)
	v.started.Store(&f)
}

// Release undoes OnStart.
func (v *Views) Release() {
	v.started.Store(nil)
	v.used.Store(false)
}

// InUse reports whether a cluster has been configured for the node.
func (v *Views) InUse() bool { return v.used.Load() }

// Attach announces a source, once the cluster has started its remote. Views from more distant sources are ignored from then on.
func (v *Views) Attach(source Source) {
	if int32(source) > v.nearest.Load() {
		v.nearest.Store(int32(source))
	}
	if f := v.started.Swap(nil); f != nil {
		(*f)()
	}
}

// Publish passes a view on, unless a nearer source is attached.
func (v *Views) Publish(source Source, topology proto.Message) {
	if int32(source) == v.nearest.Load() {
		v.last.Store(&topology)
		v.stream.Publish(topology)
	}
}

// Last returns the last view, or nil. Unlike the cluster's MemberList, it may be read during an update.
func (v *Views) Last() proto.Message {
	if t := v.last.Load(); t != nil {
		return *t
	}
	return nil
}
