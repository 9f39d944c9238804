//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"railyard/internal/base/mem"
)

// errFileMapping wraps EFAULT, with which Linux 6.5 and later refuse the same memory (writable_file_mapping_allowed in mm/gup.c).
var errFileMapping = fmt.Errorf("verbs: an HCA must not write to a shared mapping of a disk file: %w", unix.EFAULT)

var errPrivateFile = errors.New("verbs: pinning a private mapping of a file would copy all of it into anonymous memory")

// mappingsOf returns the mappings of files, and the shared ones, that overlap buf.
func mappingsOf(buf []byte) ([]mapping, error) {
	maps, err := os.Open(processMaps)
	if err != nil {
		return nil, err
	}
	defer maps.Close()
	start := mem.Of(buf).Start
	return fileMappings(maps, start, start+uintptr(len(buf)))
}

// checkMappings returns an error unless an HCA may write to buf. With errFileMapping it may still read it.
//
// DMA does not mark pages dirty, so what it writes to a shared mapping of a disk file may never reach the disk, even after msync. A private
// mapping is safe, but pinning copies all its pages, even for reading (gup_must_unshare in mm/). That is left to those which peers write.
func checkMappings(buf []byte, mustWrite bool) error {
	found, err := mappingsOf(buf)
	if err != nil {
		return fmt.Errorf("%w (cannot rule that out: %w)", errFileMapping, err)
	}
	for _, m := range found {
		switch {
		case !m.shared && !mustWrite:
			return fmt.Errorf("%w (%q)", errPrivateFile, m.path)
		case m.shared && !m.inMemory():
			err = fmt.Errorf("%w (%q)", errFileMapping, m.path)
		}
	}
	return err
}

// mapping is a line of /proc/self/maps that is not private anonymous memory.
type mapping struct {
	device uint64 // of the file system
	path   string
	shared bool
}

// anonymousPaths are the names under which Linux lists private anonymous memory that has an inode.
var anonymousPaths = []string{"/anon_hugepage (deleted)", "/dev/zero"}

// fileMappings returns the mappings that overlap the addresses from start to end.
func fileMappings(maps io.Reader, start, end uintptr) (found []mapping, err error) {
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
		m := mapping{path: strings.TrimSpace(strings.Join(fields[5:], "")), shared: strings.HasSuffix(fields[1], "s")}
		if to <= start || !m.shared && (fields[4] == "0" || slices.Contains(anonymousPaths, m.path)) {
			continue
		}
		var major, minor uint32
		if _, err := fmt.Sscanf(fields[3], "%x:%x", &major, &minor); err != nil {
			return nil, fmt.Errorf("malformed mapping %q", lines.Text())
		}
		m.device = unix.Mkdev(major, minor)
		found = append(found, m)
	}
	return found, lines.Err()
}

// inMemory reports whether the mapping is known to need no writeback.
func (m mapping) inMemory() bool {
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
