package perf

import (
	"io/fs"
	"math"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
)

func hostWith(files map[string]string) fs.FS {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal: 8388608 kB\nMemAvailable:   4194304 kB\nSwapFree: 0 kB\n")}}
	for name, text := range files {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

func TestAvailableMemory(t *testing.T) {
	require.EqualValues(t, math.MaxInt64, availableMemory(fstest.MapFS{}))
	for want, files := range map[int64]map[string]string{
		4 << 30: {"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n"},
		3 << 10: {"proc/meminfo": "MemAvailable: 1 kB\nSwapFree: 2 kB\n"},
		1000:    {"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "max\n", "sys/fs/cgroup/a/memory.max": "1000\n"},
		2000:    {"proc/self/cgroup": "5:cpu:/\n4:memory:/docker/c\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "2000\n"},
	} {
		require.Equal(t, want, availableMemory(hostWith(files)))
	}
}

func TestFlagsThatNeedTooMuchMemoryAreRefused(t *testing.T) {
	defer func(before fs.FS) { host = before }(host)
	host = hostWith(map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "1073741824\n"})
	for _, o := range []Options{
		{Test: "put-bw", Size: 1 << 30, Window: 1, Senders: 1},
		{Test: "put-bw", Size: 8, Window: MaxWindow, Senders: MaxSenders},
		{Test: "get-bw", Size: 64 << 20, Window: 16, Senders: 1},
		{Test: "msg-bw", Size: maxMessage, Window: 1, Senders: MaxSenders},
	} {
		o.Rails, o.Time = 1, time.Second
		err := o.Check()
		require.ErrorIs(t, err, ErrOptions)
		require.ErrorContains(t, err, "1024 MiB are available")
		o.Size, o.Senders = 0, 1
		require.NoError(t, o.Check())
	}
	host = hostWith(map[string]string{"proc/meminfo": "MemAvailable: 1024 kB\n"})
	_, err := new(server).buffer(regionSize)
	require.ErrorContains(t, err, "at least 64 MiB")
}
