package nodeproc

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// nobody is the user and group ID of an unprivileged child.
const nobody = 65534

// dropPrivileges makes a root process an ordinary user's. The child does this itself, because that user may be unable to reach its
// executable. A user namespace that an ordinary user has made has no second ID, so the process stays its root.
func dropPrivileges() error {
	ids, _ := os.ReadFile("/proc/self/uid_map") // absent if the kernel has no user namespaces
	if fields := strings.Fields(string(ids)); os.Geteuid() != 0 || len(fields) == 3 && fields[2] == "1" {
		return nil
	}
	if err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(nobody), syscall.Setuid(nobody)); err != nil {
		return fmt.Errorf("dropping privileges: %w", err)
	}
	return unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0) // a change of user clears it
}
