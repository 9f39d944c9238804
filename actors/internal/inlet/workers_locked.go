//go:build gc && !go1.28

package inlet

import _ "unsafe" // for linkname

const reusable = true

// lockedToThread reports whether the goroutine is locked to its thread. The runtime offers this function to the linker without
// promising to keep it, so the build constraint admits only versions that are known to have it.
//
//go:linkname lockedToThread runtime.lockedOSThread
func lockedToThread() bool
