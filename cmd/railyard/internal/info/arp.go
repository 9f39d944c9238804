package info

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"railyard/rail"
)

// dropHeededARPAdvice removes the note about each shared subnet whose NICs answer ARP only for their own addresses. conf has the kernel's
// IPv4 settings by NIC.
func (r *Report) dropHeededARPAdvice(devices []rail.Device, conf fs.FS) {
	for _, trap := range traps(devices) {
		if !slices.ContainsFunc(trap.Cards, func(nic string) bool { return weakARP(conf, nic) }) {
			r.Notes = slices.DeleteFunc(r.Notes, func(note string) bool { return note == trap.Error() })
		}
	}
}

// weakARP reports whether a NIC answers for the addresses of others. A setting that cannot be read counts as the default.
func weakARP(conf fs.FS, nic string) bool {
	for _, dir := range []string{"all", nic} {
		for _, name := range []string{"arp_ignore", "arp_filter"} {
			if text, err := fs.ReadFile(conf, path.Join(dir, name)); err == nil && strings.TrimSpace(string(text)) != "0" {
				return false
			}
		}
	}
	return true
}
