package pool

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/base/mem"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// TestMemoryInLargePages: the system knows that it may use large pages for bulk data, and not for what is small.
func TestMemoryInLargePages(t *testing.T) {
	testenv.SkipIfEmulated(t, "madvise does not reach the kernel")
	_, none := os.Stat("/sys/kernel/mm/transparent_hugepage") // a kernel without them is not to be asked twice
	t.Setenv("GODEBUG", "disablethp=1,disablethp=0")
	var a Arena
	for size, large := range map[int]bool{4096: false, 8 << 20: true} {
		mem, err := a.Alloc(size, Users{rma.NewTable(nil, 0), new(mem.Tracker)})
		require.NoError(t, err)
		assert.Equal(t, large && none == nil, advised(t, mem), "%d bytes", size)
	}
	require.NoError(t, a.Close(true, false))
	mem := MessageMemory(100 << 10)
	assert.Len(t, mem, 100<<10)
	assert.False(t, advised(t, mem), "the Go heap is left alone")
}

// advised tells whether the mapping that holds mem is marked for large pages.
func advised(t *testing.T, mem []byte) bool {
	t.Helper()
	maps, err := os.Open("/proc/self/smaps")
	require.NoError(t, err)
	defer func() { _ = maps.Close() }()
	at, inside := uintptr(unsafe.Pointer(&mem[0])), false
	for lines := bufio.NewScanner(maps); lines.Scan(); {
		var from, to uintptr
		if n, _ := fmt.Sscanf(lines.Text(), "%x-%x ", &from, &to); n == 2 {
			inside = from <= at && at < to
		} else if flags, ok := strings.CutPrefix(lines.Text(), "VmFlags:"); ok && inside {
			return strings.Contains(flags+" ", " hg ")
		}
	}
	t.Fatal("the memory is in no mapping")
	return false
}

func TestDisableTHPIsRespected(t *testing.T) {
	t.Setenv("GODEBUG", "gctrace=0,disablethp=1")
	var a Arena
	mem, err := a.Alloc(4*largePage, Users{rma.NewTable(nil, 0), new(mem.Tracker)})
	require.NoError(t, err)
	assert.False(t, advised(t, mem))
	require.NoError(t, a.Close(true, false))
}
