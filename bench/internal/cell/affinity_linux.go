package cell

import (
	"errors"
	"fmt"
	"runtime"

	"golang.org/x/sys/unix"
)

// onOneCPU calls create so that the process which it starts is confined to the first CPU that this one may use. In a container, that
// need not be CPU 0.
func onOneCPU(create func() error) error {
	runtime.LockOSThread() // a child inherits the affinity of the thread that starts it
	defer runtime.UnlockOSThread()
	var allowed, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return fmt.Errorf("reading the CPU affinity: %w", err)
	}
	first := 0
	for !allowed.IsSet(first) {
		first++
	}
	one.Set(first)
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		return fmt.Errorf("confining a process to CPU %d: %w", first, err)
	}
	return errors.Join(create(), unix.SchedSetaffinity(0, &allowed))
}
