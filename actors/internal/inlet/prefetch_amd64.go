package inlet

// prefetchLines starts loading the cache line at each address before the first zero. Another goroutine may be changing them.
// An address is only a hint: a stale or invalid one has no effect.
//
//go:noescape
func prefetchLines(addresses []uintptr)
