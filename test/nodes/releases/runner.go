package main

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/world"
)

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
	h, cpu, err := world.Exec(r.binary, o)
	r.cpu += cpu
	return h, err
}
