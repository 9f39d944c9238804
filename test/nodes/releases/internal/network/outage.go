package network

import (
	"fmt"
	"slices"
	"time"
)

// NIC is one of a host's interfaces.
type NIC struct{ Host, Index int }

// path is the two ends of a connection.
type path [2]NIC

// Address returns the address of a host's NIC.
func Address(host, nic int) string { return fmt.Sprintf("node%d-rail%d:7400", host, nic) }

func nicAt(address string) (nic NIC) {
	if _, err := fmt.Sscanf(address, "node%d-rail%d", &nic.Host, &nic.Index); err != nil {
		panic(fmt.Sprintf("address %q: %v", address, err))
	}
	return nic
}

// outage is a set of NICs that are cut off.
type outage struct {
	nics    []NIC
	since   time.Time
	rejects bool
}

func (o *outage) cuts(p path) bool {
	return slices.Contains(o.nics, p[0]) || slices.Contains(o.nics, p[1])
}

// outageOn returns the oldest outage that cuts a path, or nil. Called with the lock held.
func (n *Network) outageOn(p path) *outage {
	for _, o := range n.outages {
		if o.cuts(p) {
			return o
		}
	}
	return nil
}

// Cut takes NICs off the network until heal is called. If rejects is set, their connections are reset and dials are refused. Otherwise
// bytes are held back, as TCP would retransmit them, and dials hang.
func (n *Network) Cut(nics []NIC, rejects bool) (heal func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	o := &outage{nics: nics, since: time.Now(), rejects: rejects}
	n.outages = append(n.outages, o)
	n.conns = slices.DeleteFunc(n.conns, func(c *Conn) bool { return c.closed })
	for _, c := range n.conns {
		if rejects && o.cuts(c.path) {
			c.interrupt(o.since, o.since)
		}
	}
	return func() { n.heal(o) }
}

func (n *Network) heal(ended *outage) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.outages = slices.DeleteFunc(n.outages, func(o *outage) bool { return o == ended })
	for _, c := range n.conns {
		signal(c.readable)
		signal(c.writable)
	}
}
