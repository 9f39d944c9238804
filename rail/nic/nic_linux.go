package nic

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"railyard/rail/paths"
)

// bind uses SO_BINDTODEVICE, because TCP ignores IP_UNICAST_IF.
func bind(fd int, name string) error {
	if err := unix.BindToDevice(fd, name); err != nil {
		return fmt.Errorf("binding a socket to NIC %s: %w", name, err)
	}
	return nil
}

// canPin reports whether this process may bind sockets to a NIC. Before Linux 5.7 that takes CAP_NET_RAW.
var canPin = sync.OnceValue(func() bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return true // a passing shortage; dials will tell
	}
	defer unix.Close(fd)
	return bind(fd, "lo") == nil
})

// Describe fills in what the kernel knows about a.NIC.
func Describe(a *paths.Address) {
	link, err := netlink.LinkByName(a.NIC)
	if err != nil {
		return
	}
	attrs := link.Attrs()
	a.MAC, a.Down = attrs.HardwareAddr.String(), attrs.RawFlags&unix.IFF_LOWER_UP == 0
	a.WeakARP = sysctl(a.NIC, "arp_ignore") == 0 && sysctl(a.NIC, "arp_filter") == 0
	if !slices.Contains([]string{"vlan", "macvlan", "ipvlan"}, link.Type()) {
		return
	}
	if attrs.NetNsID >= 0 { // the parent is in another namespace
		a.Parent = "if" + strconv.Itoa(attrs.ParentIndex)
	} else if parent, err := netlink.LinkByIndex(attrs.ParentIndex); err == nil {
		a.Parent = parent.Attrs().Name
	}
}

// sysctl returns an IPv4 setting of a NIC for which the kernel takes the higher of the NIC's value and that of "all".
func sysctl(nic, name string) (value int) {
	for _, dir := range []string{"all", nic} {
		text, _ := os.ReadFile(filepath.Join("/proc/sys/net/ipv4/conf", dir, name)) // unreadable counts as the default
		n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
		value = max(value, n)
	}
	return value
}
