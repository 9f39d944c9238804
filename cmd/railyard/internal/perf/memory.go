package perf

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
)

// callerMemory is the least that an operation in flight takes, with its goroutine.
const callerMemory = 8 << 10

// region returns the size of the target's region, or 0 if the test has none.
func (o *Options) region(k kind) int64 {
	if k.message {
		return 0
	}
	return max(regionSize, o.Size)
}

// memory returns the least memory that the test takes on this host.
func (o *Options) memory(k kind) int64 {
	callers := int64(o.Senders) * int64(o.Window)
	var need int64
	switch {
	case k.message:
		need = o.Size * int64(1+o.Senders) // each sender has an encoded copy
	case k.get && o.Verify:
		need = callers*(callerMemory+o.Size) + o.region(k)
	case k.get:
		need = callers * (callerMemory + o.Size)
	default:
		need = callers*callerMemory + o.Size
	}
	if o.To == "" {
		need += o.region(k)
	}
	return need
}

// host is the root of the file system, where Linux reports memory.
var host = os.DirFS("/")

// checkMemory refuses to take more than is available. The allocation itself would succeed, and the kernel would kill some process later.
func checkMemory(need int64) error {
	if available := availableMemory(host); need > available {
		return fmt.Errorf("the test needs at least %d MiB of memory, and %d MiB are available", need>>20, available>>20)
	}
	return nil
}

// availableMemory returns the most that the host and this process's control groups can give it. What cannot be read is no limit.
func availableMemory(root fs.FS) int64 {
	available, known := numberIn(root, "proc/meminfo", "MemAvailable:")
	if !known {
		return math.MaxInt64
	}
	available <<= 10
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(rest, ":")
		file, limits := map[string]string{"": "memory.max", "memory": "memory.limit_in_bytes"}[controller] // versions 2 and 1
		for dir := path.Join("/", group); limits; dir = path.Dir(dir) {
			if limit, set := numberIn(root, path.Join("sys/fs/cgroup", controller, dir, file), ""); set {
				available = min(available, limit)
			}
			limits = dir != "/"
		}
	}
	swap, _ := numberIn(root, "proc/meminfo", "SwapFree:")
	return available + swap<<10
}

// numberIn returns the number that follows a label in a file.
func numberIn(root fs.FS, name, label string) (n int64, found bool) {
	text, _ := fs.ReadFile(root, name)
	_, rest, _ := strings.Cut(string(text), label)
	words := strings.Fields(rest)
	if len(words) == 0 {
		return 0, false
	}
	n, err := strconv.ParseInt(words[0], 10, 64)
	return n, err == nil
}
