package paths

import (
	"container/list"
	"slices"
)

// MaxAddresses bounds the addresses that a Book keeps for one node.
const MaxAddresses = 32

// Book maps any address of a node to all of them. It keeps the Limit nodes that were entered last.
type Book struct {
	Limit int
	// order holds an entry for each node.
	order             list.List
	byName, byAddress map[string]*list.Element
}

// entry is a node's name and then its addresses, of which the first owned lead to it.
type entry struct {
	all   []string
	owned int
}

// Put replaces the addresses of a node. The former ones are listed last, and Get does not find the node by them, since they may have
// moved to another.
func (b *Book) Put(name string, addresses []string, former ...string) {
	if b.byName == nil {
		b.byName, b.byAddress = make(map[string]*list.Element), make(map[string]*list.Element)
	}
	b.remove(b.byName[name])
	all := appendNew([]string{name}, addresses)
	owned := min(len(all), MaxAddresses)
	all = appendNew(all, former)
	all = slices.Clone(all[:min(len(all), MaxAddresses)])
	e := b.order.PushBack(entry{all, owned})
	b.byName[name] = e
	for _, a := range all[1:owned] {
		b.byAddress[a] = e
	}
	if b.order.Len() > b.Limit {
		b.remove(b.order.Front())
	}
}

// Take removes a node, and returns what Put got for it. addresses begins with the node's name, and is nil if the node is unknown.
func (b *Book) Take(name string) (addresses, former []string) {
	e := b.byName[name]
	if e == nil {
		return nil, nil
	}
	b.remove(e)
	taken := e.Value.(entry)
	return taken.all[:taken.owned], taken.all[taken.owned:]
}

// Len returns the number of nodes.
func (b *Book) Len() int { return b.order.Len() }

func (b *Book) remove(e *list.Element) {
	if e == nil {
		return
	}
	all := b.order.Remove(e).(entry).all
	delete(b.byName, all[0])
	for _, a := range all[1:] {
		if b.byAddress[a] == e {
			delete(b.byAddress, a)
		}
	}
}

// Get returns the name and then the addresses of the node that has this name or, failing that, this address. The caller must not
// change the result.
func (b *Book) Get(address string) []string {
	for _, e := range []*list.Element{b.byName[address], b.byAddress[address]} {
		if e != nil {
			return e.Value.(entry).all
		}
	}
	return nil
}
