package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"railyard/test/releases/internal/world"
)

// runLimit ends a run in which virtual time has stopped. It is generous, because CI runs this at idle priority.
const runLimit = 20 * time.Minute

// runner runs programs, each in a process of its own.
type runner struct {
	releases []release
	binary   string
	results  string // the directory of cached results

	runs int
	cpu  time.Duration
}

func newRunner(scratch string) (*runner, error) {
	root, err := command(".", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return nil, err
	}
	r := new(runner)
	if r.releases, err = listReleases(root); err != nil {
		return nil, err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	harness, err := harnessHash(root)
	if err != nil {
		return nil, err
	}
	cache = filepath.Join(cache, "railyard/comparison")
	r.results = filepath.Join(cache, fmt.Sprintf("results-%.8x", harness))
	if err = os.MkdirAll(r.results, 0o755); err != nil {
		return nil, err
	}
	r.binary, err = link(root, cache, scratch, r.releases)
	return r, err
}

// run returns the result of an order. If only releases take part, the result of each attempt is cached.
func (r *runner) run(o world.Order, attempt int) (result world.Result, _ error) {
	input, err := json.Marshal(o)
	if err != nil {
		return result, err
	}
	file := filepath.Join(r.results, fmt.Sprintf("%x-%d", sha256.Sum256(input), attempt))
	cacheable := !slices.Contains(o.Releases[:], tree) && !o.Trace
	if stored, err := os.ReadFile(file); cacheable && err == nil && json.Unmarshal(stored, &result) == nil {
		return result, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), runLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.binary)
	// One processor makes runs more alike, and cheaper.
	cmd.Env, cmd.Stdin, cmd.Stderr = append(os.Environ(), "GOMAXPROCS=1", "GOGC=150"), bytes.NewReader(input), os.Stderr
	output, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(output, &result)
	}
	if err != nil {
		return result, fmt.Errorf("seed %d on %v: %w\n%s", o.Program.Seed, o.Releases, err, output)
	}
	r.runs++
	r.cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if cacheable {
		err = os.WriteFile(file, output, 0o644)
	}
	return result, err
}
