package protoactor

import (
	"errors"
	"reflect"
	"sync"
	"unsafe"
)

// This file reaches what protoactor's cluster remembers of its members, and never removes. See cluster.go for why it is generic.

// GossipMemory returns the fields in which a cluster.GossipActor keeps its *cluster.GossipState, and the sequence numbers that it has
// sent, by "RECEIVER.OWNER". Only that actor may use them. Gossip and Informer are the cluster's types of those names.
func GossipMemory[Gossip, Informer, State, Actor any](a *Actor) (state **State, sent *map[string]int64, err error) {
	gossip, err := clusterField[Gossip](a, "gossip")
	if err != nil {
		return nil, nil, err
	}
	informer, ok := reflect.TypeAssert[*Informer](reflect.ValueOf(*gossip))
	if !ok {
		return nil, nil, errors.New("the gossip actor has no informer")
	}
	state, errState := clusterField[*State](informer, "state")
	sent, errSent := clusterField[map[string]int64](informer, "committedOffsets")
	return state, sent, errors.Join(errState, errSent)
}

// BlockListEditor returns a function that gives a remote.BlockList the IDs of the list that edit returns. edit runs under the list's lock.
func BlockListEditor[List any](list *List) (func(edit func() *List), error) {
	idsOf := func(l *List) (*unsafe.Pointer, error) { return clusterField[unsafe.Pointer](l, "blockedMembers") }
	ids, errIDs := idsOf(list)
	mu, errLock := clusterField[*sync.RWMutex](list, "mu")
	if err := errors.Join(errIDs, errLock); err != nil {
		return nil, err
	}
	return func(edit func() *List) {
		(*mu).Lock()
		defer (*mu).Unlock()
		edited, _ := idsOf(edit()) // it has been found above
		*ids = *edited             // the set is immutable, since its readers take no lock
	}, nil
}
