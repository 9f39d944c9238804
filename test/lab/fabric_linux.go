package lab

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
)

// Fabric is several hosts with equal NICs, and a switch for each NIC number. All peers of a host share its NICs.
type Fabric struct {
	Hosts    []*Namespace
	nics     int
	switches *Namespace
}

// FabricAddress returns the address of a host's NIC.
func FabricAddress(host, nic int) string { return fmt.Sprintf("10.77.%d.%d", nic, host+1) }

func nicName(nic int) string        { return fmt.Sprint("rail", nic) }
func portName(host, nic int) string { return fmt.Sprintf("port%d-%d", host, nic) }

// NewFabric builds a fabric whose NICs have a rate, in bytes per second.
func NewFabric(hosts, nics int, rate uint64) (f *Fabric, err error) {
	f = &Fabric{nics: nics}
	if f.switches, err = NewNamespace(); err != nil {
		return nil, err
	}
	for nic := 0; nic < nics && err == nil; nic++ {
		if err = f.switches.Netlink().LinkAdd(&netlink.Bridge{Name: nicName(nic)}); err == nil {
			_, err = f.switches.up(nicName(nic))
		}
	}
	for host := 0; host < hosts && err == nil; host++ {
		err = f.addHost(rate)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (f *Fabric) addHost(rate uint64) error {
	host, err := NewNamespace()
	if err != nil {
		return err
	}
	i := len(f.Hosts)
	f.Hosts = append(f.Hosts, host)
	for nic := range f.nics {
		if err := host.Connect(nicName(nic), f.switches, portName(i, nic)); err != nil {
			return err
		}
		port, errPort := f.switches.up(portName(i, nic))
		bridge, errBridge := f.switches.up(nicName(nic))
		link, errLink := host.up(nicName(nic))
		address, errAddress := netlink.ParseAddr(FabricAddress(i, nic) + "/24")
		if err := errors.Join(errPort, errBridge, errLink, errAddress); err != nil {
			return err
		}
		if err := errors.Join(f.switches.Netlink().LinkSetMaster(port, bridge), host.Netlink().AddrAdd(link, address)); err != nil {
			return err
		}
	}
	return f.Shape(i, rate, rate)
}

func (n *Namespace) up(name string) (netlink.Link, error) {
	link, err := n.Netlink().LinkByName(name)
	if err != nil {
		return nil, err
	}
	return link, n.Netlink().LinkSetUp(link)
}

// Shape sets the bytes per second that each NIC of a host sends and receives, with the bucket and the queue of a Lab's rails.
func (f *Fabric) Shape(host int, send, receive uint64) (err error) {
	limit := func(n *Namespace, name string, rate uint64) error {
		link, err := n.up(name)
		if err != nil {
			return err
		}
		return n.Netlink().QdiscReplace(shaper(link, rate))
	}
	for nic := range f.nics {
		err = errors.Join(err, limit(f.Hosts[host], nicName(nic), send), limit(f.switches, portName(host, nic), receive))
	}
	return err
}

// Close releases the namespaces, and kills the processes that were started in them.
func (f *Fabric) Close() (err error) {
	for _, host := range f.Hosts {
		err = errors.Join(err, host.Close())
	}
	return errors.Join(err, f.switches.Close())
}
