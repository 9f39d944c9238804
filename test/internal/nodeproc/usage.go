package nodeproc

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// Resident returns a process's current and peak resident memory in bytes. It reads /proc, so it does not disturb the process.
func Resident(pid int) (now, peak uint64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, 0, err
	}
	for field, kib := range map[string]*uint64{"VmRSS:": &now, "VmHWM:": &peak} {
		_, rest, _ := strings.Cut(string(status), field)
		if _, err := fmt.Sscan(rest, kib); err != nil {
			return 0, 0, fmt.Errorf("process %d has no %s %w", pid, field, err)
		}
	}
	return now << 10, peak << 10, nil
}

// CPUTime returns a process's user and system time, in steps of 10 ms.
func CPUTime(pid int) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The command name may contain spaces, so fields are counted from its closing parenthesis.
	fields := strings.Fields(string(stat)[strings.LastIndexByte(string(stat), ')')+1:])
	if len(fields) < 13 {
		return 0, fmt.Errorf("no CPU time of process %d in %q", pid, stat)
	}
	var user, system int
	if _, err := fmt.Sscan(fields[11]+" "+fields[12], &user, &system); err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	return time.Duration(user+system) * 10 * time.Millisecond, nil
}
