package locate

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"railyard/rail/paths"
)

// Book records which addresses belong to the same node. It outlives sessions, so that a peer whose main address is dead can be found
// again at another. It is safe for concurrent use, and the slices that it returns must not be modified.
type Book struct {
	mu sync.Mutex
	// The application gives addresses, and peers advertise theirs. The two are kept apart so that a peer cannot evict the former.
	given, learned paths.Book
	// departed has the lists of peers whose sessions have ended, so that short-lived peers cannot evict those of connected ones.
	departed paths.Book
}

// minDeparted is how many departed peers a Book remembers. If more were ever connected at once it remembers that many, since a partition
// may end all their sessions.
const minDeparted = 1000

// NewBook returns a Book that keeps the latest maxGiven lists from the application and the latest maxLearned from connected peers.
func NewBook(maxGiven, maxLearned int) *Book {
	b := new(Book)
	b.given.Limit, b.learned.Limit, b.departed.Limit = maxGiven, maxLearned, minDeparted
	return b
}

// Give replaces the application's list of a node's addresses.
func (b *Book) Give(node string, addresses []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.given.Put(node, addresses)
}

// Given returns the application's list that contains address, or nil.
func (b *Book) Given(address string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.given.Get(address)
}

// Learn replaces the list of addresses that a node advertises. Those that are no use for finding it are left out, and those whose NIC is
// missing go last and no longer lead to the node. It returns the addresses that the node has lost since its previous list.
func (b *Book) Learn(node string, addresses []paths.Address, sameHost bool) (lost []string) {
	var present, missing []string
	for _, a := range addresses {
		switch {
		case a.DialOnly || a.Address == "" || paths.IsSharedMemory(a.Address) || paths.IP(a.Address).IsLoopback() && !sameHost:
		case a.Away:
			missing = append(missing, a.Address)
		default:
			present = append(present, a.Address)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	had, lacked := b.learned.Take(node)
	if had == nil {
		had, lacked = b.departed.Take(node)
	}
	b.learned.Put(node, present, missing...)
	// An address may have come and gone between the two lists.
	newlyMissing := slices.DeleteFunc(missing, func(a string) bool { return slices.Contains(lacked, a) || slices.Contains(had, a) })
	return slices.DeleteFunc(slices.Concat(had, newlyMissing), func(a string) bool { return a == node || slices.Contains(present, a) })
}

// Retire records that a node's session has ended. Its list stays until later departures displace it.
func (b *Book) Retire(node string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.departed.Limit = max(b.departed.Limit, b.learned.Len())
	if list, former := b.learned.Take(node); list != nil {
		b.departed.Put(node, list, former...)
	}
}

// Learned returns the advertised list that contains address, or nil. It begins with the address in the node's PIDs.
func (b *Book) Learned(address string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if list := b.learned.Get(address); list != nil {
		return list
	}
	return b.departed.Get(address)
}

// NodeAt returns the node that last advertised the address, or "".
func (b *Book) NodeAt(address string) string {
	if learned := b.Learned(address); learned != nil {
		return learned[0]
	}
	return ""
}

// CheckAddresses validates an application's list of one node's addresses. Set anyForm if a custom transport is in use, whose addresses
// need not be "host:port".
func CheckAddresses(addresses []string, anyForm bool) error {
	if len(addresses) == 0 || len(addresses) > paths.MaxAddresses {
		return fmt.Errorf("a peer has %d addresses: give 1 to %d", len(addresses), paths.MaxAddresses)
	}
	for _, a := range addresses {
		host, port, _ := net.SplitHostPort(a)
		n, err := strconv.ParseUint(port, 10, 16)
		if a == "" || !anyForm && (err != nil || n == 0 || host == "" || strings.ContainsAny(host, " ,")) {
			return fmt.Errorf(`%q is not of the form "host:port"`, a)
		}
	}
	return nil
}
