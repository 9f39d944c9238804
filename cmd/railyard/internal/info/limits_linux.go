package info

import (
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// look reads what bounds rails on this host. What cannot be read is left out.
func look() facts {
	nodes, _ := filepath.Glob("/sys/devices/system/node/node[0-9]*") // a pattern that is right never fails
	return facts{
		memlock: resource(unix.RLIMIT_MEMLOCK), files: resource(unix.RLIMIT_NOFILE),
		receive: setting("tcp_rmem"), send: setting("tcp_wmem"),
		congestion: setting("tcp_congestion_control"), allowed: setting("tcp_allowed_congestion_control"),
		cpus: runtime.NumCPU(), nodes: max(1, len(nodes)),
	}
}

func resource(which int) string {
	var limit unix.Rlimit
	if err := unix.Getrlimit(which, &limit); err != nil {
		return ""
	}
	if limit.Cur == unix.RLIM_INFINITY {
		return unlimited
	}
	return strconv.FormatUint(limit.Cur, 10)
}

func setting(name string) string { return readWord("/proc/sys/net/ipv4/" + name) }

func readWord(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

// numaOf returns the NUMA node of a NIC, or -1 if the kernel reports none.
func numaOf(name string) int { return numaAt(filepath.Join("/sys/class/net", name, "device")) }

// numaAt returns the NUMA node of a device in sysfs. A virtio NIC or a subfunction has that of its parent, a PCI function.
func numaAt(device string) int {
	for _, file := range []string{"/numa_node", "/../numa_node"} { // not joined, because device is a link
		if n, err := strconv.Atoi(readWord(device + file)); err == nil {
			return n
		}
	}
	return -1
}
