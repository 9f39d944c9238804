package mem

import (
	"runtime/debug"
)

// pageSize is the smallest page size of any supported platform.
const pageSize = 4 << 10

// Try runs access and reports whether it finished without a memory fault, such as SIGBUS from a truncated file mapping or SIGSEGV from
// a write to a read-only one. Other panics, nil dereferences included, pass through. access must not hold a lock when it faults.
func Try(access func()) (ok bool) {
	before := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(before)
		if ok {
			return
		}
		value := recover()
		if _, fault := value.(interface{ Addr() uintptr }); !fault && value != nil {
			panic(value)
		}
	}()
	access()
	return true
}

// Copy is the built-in copy, and reports whether it finished without a fault. After a fault any part of dst may have been written.
func Copy(dst, src []byte) bool { return Try(func() { copy(dst, src) }) }

// Readable reports whether every page of b can be read now.
func Readable(b []byte) bool {
	return Try(func() {
		for ; len(b) > 0; b = b[min(len(b), pageSize):] {
			TouchEnds(b[:min(len(b), pageSize)])
		}
	})
}

// TouchEnds reads the first and the last byte of b. The result only keeps the compiler from dropping the reads.
//
//go:noinline
//go:norace
func TouchEnds(b []byte) byte {
	if len(b) == 0 {
		return 0
	}
	return b[0] | b[len(b)-1]
}
