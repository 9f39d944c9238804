//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"railyard/internal/base/mem"
)

// errFileMapping wraps EFAULT, with which Linux 6.5 and later refuse the same memory (writable_file_mapping_allowed in mm/gup.c).
var errFileMapping = fmt.Errorf("verbs: an HCA must not write to a shared mapping of a disk file: %w", unix.EFAULT)

// checkDMAWritable returns an error unless an HCA may write to buf. DMA does not mark pages dirty, so what it writes to a shared
// mapping of a disk file may never reach the disk, even after msync.
func checkDMAWritable(buf []byte) error {
	maps, err := os.Open(processMaps)
	if err != nil {
		return fmt.Errorf("%w (cannot rule that out: %w)", errFileMapping, err)
	}
	defer maps.Close()
	start := mem.Of(buf).Start
	shared, err := sharedMappings(maps, start, start+uintptr(len(buf)))
	if err != nil {
		return fmt.Errorf("%w (cannot rule that out: %w)", errFileMapping, err)
	}
	for _, m := range shared {
		if !m.inMemory() {
			return fmt.Errorf("%w (%q)", errFileMapping, m.path)
		}
	}
	return nil
}

// sharedMapping is a line of /proc/self/maps with MAP_SHARED. Private mappings need no check: pinning them for writing copies the pages.
type sharedMapping struct {
	device uint64 // of the file system
	path   string
}

// sharedMappings returns the shared mappings that overlap the addresses from start to end.
func sharedMappings(maps io.Reader, start, end uintptr) (found []sharedMapping, err error) {
	lines := bufio.NewScanner(maps)
	for lines.Scan() {
		var from, to uintptr
		fields := strings.SplitN(lines.Text(), " ", 6) // addresses, permissions, offset, device, inode, path
		if _, err := fmt.Sscanf(fields[0], "%x-%x", &from, &to); err != nil || len(fields) < 5 {
			return nil, fmt.Errorf("malformed mapping %q", lines.Text())
		}
		if from >= end { // the lines are sorted
			break
		}
		if to <= start || !strings.HasSuffix(fields[1], "s") {
			continue
		}
		var major, minor uint32
		if _, err := fmt.Sscanf(fields[3], "%x:%x", &major, &minor); err != nil {
			return nil, fmt.Errorf("malformed mapping %q", lines.Text())
		}
		found = append(found, sharedMapping{unix.Mkdev(major, minor), strings.TrimSpace(strings.Join(fields[5:], ""))})
	}
	return found, lines.Err()
}

// inMemory reports whether the mapping is known to need no writeback.
func (m sharedMapping) inMemory() bool {
	if anonymousDevices()[m.device] {
		return true
	}
	switch fileSystemType(m.device) {
	case "tmpfs", "devtmpfs", "hugetlbfs", "ramfs":
		info, err := os.Stat(m.path) // fails for a deleted file
		blockDevice := err == nil && info.Mode().Type() == fs.ModeDevice
		return !blockDevice
	}
	return false
}

// anonymousDevices returns the kernel's internal mounts, which back shared anonymous memory, System V segments and memfds. There is one
// for each page size, and mountinfo lists none of them.
var anonymousDevices = sync.OnceValue(func() map[uint64]bool {
	devices := make(map[uint64]bool)
	const huge = unix.MFD_HUGETLB
	for _, flags := range []int{0, huge | unix.MFD_HUGE_2MB, huge | unix.MFD_HUGE_1GB,
		huge | unix.MFD_HUGE_32MB, huge | unix.MFD_HUGE_512MB} { // these two on arm64
		fd, err := unix.MemfdCreate("railyard-probe", flags|unix.MFD_CLOEXEC)
		if err != nil {
			continue
		}
		var stat unix.Stat_t
		if unix.Fstat(fd, &stat) == nil {
			devices[stat.Dev] = true
		}
		_ = unix.Close(fd)
	}
	return devices
})

// fileSystemType returns the type of the file system with a device number, or "" if it is not mounted in this namespace.
func fileSystemType(device uint64) string {
	number := fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
	for line := range strings.Lines(read("/proc/self/mountinfo")) {
		mount, source, _ := strings.Cut(line, " - ")
		if fields := strings.Fields(mount); len(fields) > 2 && fields[2] == number {
			name, _, _ := strings.Cut(source, " ")
			return name
		}
	}
	return ""
}
