package testenv

import (
	"os"
	"syscall"
	"testing"
)

// MemoryDir is t.TempDir for a test that syncs files often, but is not about the disk. Beside a build, a sync can take longer than a
// lease. The directory is in /dev/shm, unless that is missing or small, as in many containers.
func MemoryDir(t testing.TB) string {
	t.Helper()
	const memory, needed = "/dev/shm", 2 << 30
	var fs syscall.Statfs_t
	if err := syscall.Statfs(memory, &fs); err != nil || fs.Bavail*uint64(fs.Bsize) < needed {
		t.Log("using the disk, because " + memory + " has no space")
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(memory, "railyard-test-")
	if err != nil {
		t.Logf("using the disk: %v", err)
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
