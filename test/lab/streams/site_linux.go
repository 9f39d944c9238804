package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"

	"github.com/vishvananda/netlink"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// site is a writer on host A and a reader on host B. Without veth, both hosts are the same namespace.
type site struct {
	veth  bool
	hosts [2]*lab.Namespace
	ends  [2]*nodeproc.Process
}

func (s *site) address(side lab.Side, rail int) netip.Addr {
	network := byte(127)
	if s.veth {
		network = 10
	}
	return netip.AddrFrom4([4]byte{network, 77, byte(rail), byte(side) + 1})
}

// open must be followed by close, even if it fails.
func (s *site) open(ctx context.Context, c config) (err error) {
	if s.hosts[lab.A], err = lab.NewNamespace(); err != nil {
		return err
	}
	s.hosts[lab.B] = s.hosts[lab.A]
	if s.veth {
		if s.hosts[lab.B], err = lab.NewNamespace(); err != nil {
			return err
		}
		if err := errors.Join(s.cable(0), s.cable(1)); err != nil {
			return err
		}
	}
	for side, host := range s.hosts {
		if err := host.Netlink().LinkSetUp(device("lo")); err != nil {
			return err
		}
		// With the usual 200 ms, most stalls end in a failover before TCP has delivered the recalled frames.
		// Older kernels lack the setting.
		if err := host.Sysctl("ipv4/tcp_rto_min_us", "10000"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		c.Hosts = [2]string{s.address(lab.Side(side), 0).String(), s.address(lab.Side(side), 1).String()}
		if s.ends[side], err = nodeproc.Start(ctx, c, nodeproc.Options{Within: host.Do, Unprivileged: true}); err != nil {
			return err
		}
	}
	return nil
}

func device(name string) netlink.Link {
	return &netlink.Device{Name: name}
}

func (s *site) cable(rail int) error {
	name := fmt.Sprint("rail", rail)
	if err := s.hosts[lab.A].Connect(name, s.hosts[lab.B], name); err != nil {
		return err
	}
	for side, host := range s.hosts {
		address, err := netlink.ParseAddr(s.address(lab.Side(side), rail).String() + "/24")
		if err != nil {
			return err
		}
		if err := errors.Join(host.Netlink().AddrAdd(device(name), address), host.Netlink().LinkSetUp(device(name))); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) close() {
	for _, p := range s.ends {
		if p != nil {
			p.Kill()
		}
	}
	for side, host := range s.hosts {
		if host != nil && (s.veth || side == 0) {
			_ = host.Close() // at the latest, it goes with this process
		}
	}
}
