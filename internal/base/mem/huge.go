package mem

import (
	"os"
	"strings"
)

// HugePagesAllowed reports whether GODEBUG lacks disablethp=1. As in the runtime, the last setting wins.
func HugePagesAllowed() bool {
	allowed := true
	for setting := range strings.SplitSeq(os.Getenv("GODEBUG"), ",") {
		if value, ok := strings.CutPrefix(setting, "disablethp="); ok {
			allowed = value == "0"
		}
	}
	return allowed
}
