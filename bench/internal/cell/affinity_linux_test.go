package cell

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestProcessIsConfinedToOneCPU(t *testing.T) {
	process := exec.CommandContext(t.Context(), "/bin/sleep", "60")
	require.NoError(t, onOneCPU(process.Start))
	defer func() { _, _ = process.Process.Kill(), process.Wait() }()
	var cpus unix.CPUSet
	require.NoError(t, unix.SchedGetaffinity(process.Process.Pid, &cpus))
	assert.Equal(t, 1, cpus.Count())
}
