package nic

import "regexp"

var (
	guestBridge = regexp.MustCompile(`^(docker|br-[0-9a-f]{12}$|cni|cbr|podman|virbr|lx[cd]br|incusbr|fwbr|kube-bridge|weave)`)
	guestPort   = regexp.MustCompile(`^(veth[0-9a-zA-Z]{5}|fwpr|fwln|qv[bo]|v[be]-)`)
)

// IsGuestBridge reports whether a name is one that container runtimes and hypervisors give to their own bridges.
func IsGuestBridge(name string) bool { return guestBridge.MatchString(name) }

// IsGuestPort reports whether a name is one that they give to the host's end of a guest's veth pair.
func IsGuestPort(name string) bool { return guestPort.MatchString(name) }
