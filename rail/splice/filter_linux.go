package splice

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

const filterRemedy = "set Config.SpliceUnderSeccomp if vmsplice and splice are allowed"

var errFilter = errors.New("the process runs under a system call filter (seccomp); " + filterRemedy)

// checkUnfiltered returns an error unless the process is known to have no system call filter. A filter may kill the process for a call
// that its author has not foreseen, and a process can neither read its filter nor try the call safely.
func checkUnfiltered() error {
	status, err := os.ReadFile("/proc/self/status") // prctl would report the same, but might be forbidden too
	if err != nil {
		return fmt.Errorf("looking for a system call filter: %w; %s", err, filterRemedy)
	}
	for line := range strings.Lines(string(status)) {
		if mode, ok := strings.CutPrefix(line, "Seccomp:"); ok && strings.TrimSpace(mode) != "0" {
			return errFilter
		}
	}
	return nil
}
