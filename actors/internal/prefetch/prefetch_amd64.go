package prefetch

// Lines starts loading the cache line at each address before the first zero. Another goroutine may be changing them.
//
//go:noescape
func Lines(addresses []uintptr)
