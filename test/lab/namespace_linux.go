package lab

import (
	"fmt"
	"os"
	"syscall"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
)

// Namespace is an empty network namespace, for building topologies other than a Lab's: a host, a switch or a router.
type Namespace struct{ h *host }

// NewNamespace creates a namespace that has only loopback.
func NewNamespace() (*Namespace, error) {
	h, err := newHost()
	if err != nil {
		return nil, err
	}
	return &Namespace{h}, nil
}

// Close releases the namespace, and kills the processes that were started in it.
func (n *Namespace) Close() error { return n.h.close() }

// Netlink returns a handle that configures the namespace.
func (n *Namespace) Netlink() *netlink.Handle { return n.h.links }

// Do runs f on the namespace's thread. Sockets that f creates belong to the namespace.
func (n *Namespace) Do(f func() error) error { return n.h.do(f) }

// Sysctl sets a value below /proc/sys/net.
func (n *Namespace) Sysctl(path, value string) error {
	return n.Do(func() error { return os.WriteFile("/proc/sys/net/"+path, []byte(value), 0) })
}

// Connect creates a veth pair between two namespaces. Both ends are down.
func (n *Namespace) Connect(name string, other *Namespace, otherName string) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	return n.h.links.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: otherName, PeerNamespace: netlink.NsFd(other.h.space)})
}

// Drop starts or stops discarding everything that arrives on an interface.
func (n *Namespace) Drop(name string, on bool) error {
	table := n.h.filter.AddTable(&nftables.Table{Family: nftables.TableFamilyNetdev, Name: name})
	if !on {
		n.h.filter.DelTable(table)
		return n.h.filter.Flush()
	}
	return n.h.add(n.h.filter.AddChain(&chain{Name: name, Table: table, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookIngress, Priority: nftables.ChainPriorityFilter, Device: name}), drop())
}

// Start runs a command in the namespace.
func (n *Namespace) Start(c Command) (*Process, error) {
	p := c.process()
	p.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := n.Do(p.command.Start); err != nil {
		return nil, fmt.Errorf("lab: %s does not start in its namespace: %w", c.Path, err)
	}
	go p.wait()
	return p, nil
}
