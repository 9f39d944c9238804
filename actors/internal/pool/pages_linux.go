package pool

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// largePage is the usual size of a large page in bytes.
const largePage = 2 << 20

// inLargePages asks for huge pages, which spare bulk transfers many TLB misses. A refusal is harmless. Less than one would waste memory.
func inLargePages(mem []byte) {
	if len(mem) >= largePage && hugePagesAllowed() {
		_ = unix.Madvise(mem, unix.MADV_HUGEPAGE)
	}
}

// hugePagesAllowed reports whether GODEBUG lacks disablethp=1. As in the runtime, the last setting wins.
func hugePagesAllowed() bool {
	allowed := true
	for setting := range strings.SplitSeq(os.Getenv("GODEBUG"), ",") {
		if value, ok := strings.CutPrefix(setting, "disablethp="); ok {
			allowed = value == "0"
		}
	}
	return allowed
}
