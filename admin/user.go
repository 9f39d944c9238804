package admin

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// checkUser returns an error unless a request on loopback comes from root, or from the user who runs this process.
func checkUser(r *http.Request) error {
	server, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if !isTCP || err != nil {
		return errNoOwner
	}
	user, err := ownerOf(client, server.AddrPort())
	switch {
	case err != nil:
		return err
	case user != 0 && user != os.Geteuid():
		return fmt.Errorf("the client runs as user %d", user)
	}
	return checkMapped(os.DirFS("/proc"), user)
}

// checkMapped returns an error if a user's number may stand for others too. Linux shows every user that the process's user namespace does
// not map as the overflow user.
func checkMapped(proc fs.FS, user int) error {
	overflow := "65534" // the kernel's default, for a /proc without its sys folder
	if text, err := fs.ReadFile(proc, "sys/kernel/overflowuid"); err == nil {
		overflow = strings.TrimSpace(string(text))
	}
	if strconv.Itoa(user) != overflow {
		return nil
	}
	text, err := fs.ReadFile(proc, "self/uid_map")
	if errors.Is(err, fs.ErrNotExist) { // the kernel has no user namespaces
		return nil
	}
	var mapped uint64
	for line := range strings.Lines(string(text)) {
		var inside, outside, count uint64
		if _, err := fmt.Sscan(line, &inside, &outside, &count); err == nil {
			mapped += count
		}
	}
	if mapped < math.MaxUint32 {
		return fmt.Errorf("%w: this user namespace shows all users outside it as user %d", errNoOwner, user)
	}
	return nil
}

var errNoOwner = errors.New("the client's user is unknown")

// ownerOf returns the user of a TCP socket on this host. Linux lists an IPv4 connection of an IPv6 socket in the table for IPv6.
func ownerOf(local, remote netip.AddrPort) (user int, err error) {
	for _, table := range []struct {
		path string
		size int
	}{{"/proc/self/net/tcp", net.IPv4len}, {"/proc/self/net/tcp6", net.IPv6len}} {
		if table.size == net.IPv4len && !local.Addr().Unmap().Is4() {
			continue
		}
		text, err := os.ReadFile(table.path)
		if err != nil {
			return 0, fmt.Errorf("%w: %w", errNoOwner, err)
		}
		ends := " " + asInTable(local, table.size) + " " + asInTable(remote, table.size) + " "
		for line := range strings.Lines(string(text)) {
			// The state, the queues, the timer and the retransmissions precede the user. A socket that its process has closed has no
			// inode, and may be listed as root's.
			const userField, inodeField = 4, 6
			_, rest, _ := strings.Cut(line, ends)
			if fields := strings.Fields(rest); len(fields) > inodeField && fields[inodeField] != "0" {
				return strconv.Atoi(fields[userField])
			}
		}
	}
	return 0, errNoOwner
}

// asInTable formats an address as Linux does: 32-bit words in the host's byte order, and the port.
func asInTable(address netip.AddrPort, size int) string {
	ip := address.Addr().As16()
	var b strings.Builder
	for i := len(ip) - size; i < len(ip); i += 4 {
		fmt.Fprintf(&b, "%08X", binary.NativeEndian.Uint32(ip[i:]))
	}
	return fmt.Sprintf("%s:%04X", &b, address.Port())
}
