package nic

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Sysfs is where the kernel describes its network interfaces.
const Sysfs = "/sys/class/net"

// Speed returns the bits per second of an interface that is described below sysfs, or 0 if that is unknown.
func Speed(sysfs, name string) uint64 {
	text, err := os.ReadFile(filepath.Join(sysfs, name, "speed"))
	if err != nil {
		return 0
	}
	megabits, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 32) // or -1
	if err != nil || megabits <= 0 {
		return 0
	}
	return uint64(megabits) * 1_000_000
}
