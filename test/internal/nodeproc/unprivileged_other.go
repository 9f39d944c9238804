//go:build !linux

package nodeproc

// dropPrivileges does nothing, since only the Linux labs run as root.
func dropPrivileges() error { return nil }
