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
	// order holds a []string for each node, its name first.
	order             list.List
	byName, byAddress map[string]*list.Element
}

// Put replaces the addresses of a node.
func (b *Book) Put(name string, addresses []string) {
	if b.byName == nil {
		b.byName, b.byAddress = make(map[string]*list.Element), make(map[string]*list.Element)
	}
	b.remove(b.byName[name])
	all := appendNew([]string{name}, addresses)
	all = slices.Clone(all[:min(len(all), MaxAddresses)])
	e := b.order.PushBack(all)
	b.byName[name] = e
	for _, a := range all[1:] {
		b.byAddress[a] = e
	}
	if b.order.Len() > b.Limit {
		b.remove(b.order.Front())
	}
}

// Take removes a node, and returns its name and addresses, or nil.
func (b *Book) Take(name string) []string {
	e := b.byName[name]
	if e == nil {
		return nil
	}
	b.remove(e)
	return e.Value.([]string)
}

// Len returns the number of nodes.
func (b *Book) Len() int { return b.order.Len() }

func (b *Book) remove(e *list.Element) {
	if e == nil {
		return
	}
	all := b.order.Remove(e).([]string)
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
			return e.Value.([]string)
		}
	}
	return nil
}
