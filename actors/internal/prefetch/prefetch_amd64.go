package prefetch

// Lines starts loading the cache line at each address.
//
//go:noescape
func Lines(addresses []uintptr)
