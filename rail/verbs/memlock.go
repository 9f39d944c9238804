//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"math"

	"golang.org/x/sys/unix"
)

// memlockLimit returns how many bytes the kernel lets this process pin.
func memlockLimit() uint64 {
	var limit unix.Rlimit
	if exemptFromMemlock() || unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit) != nil {
		return math.MaxUint64
	}
	return limit.Cur
}

// exemptFromMemlock reports whether the process has CAP_IPC_LOCK in the initial user namespace. ib_umem_get ignores it in any other.
func exemptFromMemlock() bool {
	const initialUserNamespace = 0xEFFFFFFD // its fixed inode number, PROC_USER_INIT_INO
	var namespace unix.Stat_t
	if unix.Stat("/proc/self/ns/user", &namespace) == nil && namespace.Ino != initialUserNamespace {
		return false
	}
	var caps [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &caps[0])
	return err == nil && caps[0].Effective&(1<<unix.CAP_IPC_LOCK) != 0
}

// nameMemlock adds ErrMemlock to the errors with which the kernel refuses to pin: ENOMEM, or EPERM if the limit is 0.
func nameMemlock(err error) error {
	if errors.Is(err, unix.ENOMEM) || errors.Is(err, unix.EPERM) {
		return fmt.Errorf("%w (%w)", ErrMemlock, err)
	}
	return err
}
