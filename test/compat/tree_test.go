package compat

import (
	"context"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// firstRelease is the commit that every later one must be compatible with.
const firstRelease = "1f3871e"

// patience bounds each wait for a process.
const patience = time.Minute

// tree is one version of the source.
type tree struct {
	dir, bin string
	building sync.Mutex
}

var released, current *tree

func TestMain(m *testing.M) {
	scratch, err := os.MkdirTemp("", "compat")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(scratch)
	root, err := filepath.Abs("../..")
	if err != nil {
		log.Panic(err)
	}
	current = &tree{dir: root, bin: filepath.Join(scratch, "new")}
	released = &tree{dir: filepath.Join(scratch, firstRelease), bin: filepath.Join(scratch, "old")}
	export := command(context.Background(), root, "bash", "-ec", `set -o pipefail; mkdir "$1"; git archive "$0" | tar -xC "$1"`, firstRelease, released.dir)
	if out, err := export.CombinedOutput(); err != nil {
		log.Panicf("cannot export %s; a shallow clone needs git fetch --unshallow: %v\n%s", firstRelease, err, out)
	}
	m.Run()
}

// build returns the binary of a package of the tree. For "peer" it builds testdata/peer against the tree.
func (tr *tree) build(t *testing.T, pkg string) string {
	t.Helper()
	tr.building.Lock()
	defer tr.building.Unlock()
	binary := filepath.Join(tr.bin, filepath.Base(pkg))
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	sources := []string{pkg}
	if pkg == "peer" {
		var err error
		sources, err = filepath.Glob(filepath.Join(current.dir, "test/compat/testdata/peer/*.go"))
		require.NoError(t, err)
	}
	run(t, tr.dir, append([]string{"go", "build", "-ldflags=-s", "-o", binary}, sources...)...)
	return binary
}

// copyOfCurrent returns a copy of the working tree, uncommitted changes included.
func copyOfCurrent(t *testing.T) *tree {
	t.Helper()
	tr := &tree{dir: filepath.Join(t.TempDir(), "railyard"), bin: t.TempDir()}
	run(t, current.dir, "bash", "-ec", `mkdir "$0"; git ls-files -zco --exclude-standard | tar -c --ignore-failed-read --null -T - | tar -xC "$0"`, tr.dir)
	return tr
}

func command(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.WaitDelay = dir, 5*time.Second
	return cmd
}

// run returns the trimmed output of a command that must succeed.
func run(t *testing.T, dir string, args ...string) string {
	t.Helper()
	out, err := command(t.Context(), dir, args...).CombinedOutput()
	require.NoError(t, err, "%s\n%s", strings.Join(args, " "), out)
	return strings.TrimSpace(string(out))
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}
