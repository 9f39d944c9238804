package main

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"railyard/test/releases/internal/history"
	"railyard/test/releases/internal/world"
)

// runLimit ends a run in which virtual time has stopped. It is generous, because CI runs this at idle priority.
const runLimit = 20 * time.Minute

// runner runs programs, each in a process of its own.
type runner struct {
	binary string
	cpu    time.Duration // of all runs
}

// newRunner links those of the releases, and of the tree, that are needed.
func newRunner(root, dir string, releases []release, needed map[string]bool) (*runner, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	cache = filepath.Join(cache, "railyard/comparison")
	for _, path := range []string{cache, dir} {
		if err := os.MkdirAll(path, 0o755); err != nil {
			return nil, err
		}
	}
	releases = slices.DeleteFunc(slices.Clone(releases), func(r release) bool { return !needed[r.name] })
	binary, err := link(root, cache, dir, releases, needed[tree])
	return &runner{binary: binary}, err
}

func (r *runner) run(o world.Order) (*history.History, error) {
	input, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), runLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.binary)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=150") // one processor makes runs more alike, and cheaper
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	output, err := cmd.Output()
	h := new(history.History)
	if err == nil {
		err = gob.NewDecoder(bytes.NewReader(output)).Decode(h)
	}
	if err != nil {
		return nil, fmt.Errorf("program %s on %s: %w\n%.2000s", o.Program.Name(), o.Subject, err, output)
	}
	r.cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return h, nil
}
