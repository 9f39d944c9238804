package pool

import (
	"golang.org/x/sys/unix"

	"railyard/internal/base/mem"
)

// largePage is the usual size of a large page in bytes.
const largePage = 2 << 20

// inLargePages asks for huge pages, which spare bulk transfers many TLB misses. A refusal is harmless. Less than one would waste memory.
func inLargePages(b []byte) {
	if len(b) >= largePage && mem.HugePagesAllowed() {
		_ = unix.Madvise(b, unix.MADV_HUGEPAGE)
	}
}
