package mutation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Exit codes of a simulator.
const (
	simPassed   = 0
	simFailed   = 1
	simPanicked = 3
)

// Runner runs mutants, one for each processor at a time.
type Runner struct {
	// Only restricts the run to the mutants whose names contain it.
	Only string
	// Seeds is the budget of each mutant.
	Seeds uint64
	// Timeout bounds each run of a simulator.
	Timeout time.Duration
	// Inconclusive names checkers that only find a seed too slow to finish. That proves no bug, so the search goes on.
	Inconclusive []string
}

// Result is the outcome of one mutant.
type Result struct {
	Mutant *Mutant
	// Caught is set if Checker failed on Seed, with Message, and Err is nil.
	Caught           bool
	Seed             uint64
	Checker, Message string
	// Panics and Unfinished count the seeds that failed without proving anything.
	Panics, Unfinished int
	Elapsed            time.Duration
	// Err is why the mutant could not be tried.
	Err error
}

// Run builds the simulators and tries the mutants. The results are in the order of the list.
func (r *Runner) Run(ctx context.Context, list []Mutant) ([]Result, error) {
	list = slices.DeleteFunc(slices.Clone(list), func(m Mutant) bool { return !strings.Contains(m.Name, r.Only) })
	if len(list) == 0 {
		return nil, fmt.Errorf("no mutant has %q in its name", r.Only)
	}
	root, err := ModuleRoot()
	if err != nil {
		return nil, err
	}
	tmp, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(tmp)
	shared, err := buildShared(ctx, root, tmp, list)
	if err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	results := make([]Result, len(list))
	for i := range list {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			m, start := &list[i], time.Now()
			control := variant{binary: shared[m.Simulator]}
			if m.switched() {
				results[i] = r.search(ctx, m, variant{control.binary, i + 1}, control)
			} else {
				results[i] = r.searchOwnBuild(ctx, root, tmp, m, control)
			}
			results[i].Elapsed = time.Since(start)
		})
	}
	wg.Wait()
	return results, nil
}

// buildShared builds each simulator once, with all its switched mutants. It returns the binaries by package.
func buildShared(ctx context.Context, root, tmp string, list []Mutant) (map[string]string, error) {
	binaries := make(map[string]string)
	for i := range list {
		pkg := list[i].Simulator
		if binaries[pkg] != "" {
			continue
		}
		woven, err := weave(root, list, func(m *Mutant) bool { return m.Simulator == pkg && m.switched() })
		if err != nil {
			return nil, err
		}
		if binaries[pkg], err = woven.build(ctx, root, tmp, pkg); err != nil {
			return nil, err
		}
	}
	return binaries, nil
}

// variant is a simulator binary and the number of the mutant to activate in it, or 0.
type variant struct {
	binary string
	active int
}

func (r *Runner) searchOwnBuild(ctx context.Context, root, tmp string, m *Mutant, control variant) Result {
	woven, err := weaveOne(root, m)
	if err != nil {
		return Result{Mutant: m, Err: err}
	}
	binary, err := woven.build(ctx, root, tmp, m.Simulator)
	if err != nil {
		return Result{Mutant: m, Err: err}
	}
	defer os.RemoveAll(filepath.Dir(binary))
	return r.search(ctx, m, variant{binary: binary}, control)
}

// search runs seeds until a checker fails, and then runs that seed on the control, which must pass.
func (r *Runner) search(ctx context.Context, m *Mutant, mutated, control variant) Result {
	res := Result{Mutant: m}
	for from := uint64(1); from <= r.Seeds; {
		f, err := r.simulate(ctx, mutated, m, from, r.Seeds-from+1)
		if f == nil {
			res.Err = err
			break
		}
		res.Message, from = f.message, max(from, f.seed)+1
		switch {
		case f.panicked:
			res.Panics++
		case slices.Contains(r.Inconclusive, f.checker):
			res.Unfinished++
		default:
			res.Seed, res.Checker = f.seed, f.checker
			if f, res.Err = r.simulate(ctx, control, m, res.Seed, 1); f != nil {
				res.Err = fmt.Errorf("seed %d fails without the mutant as well: %s", res.Seed, f.message)
			}
			res.Caught = res.Err == nil
			return res
		}
	}
	return res
}

// failure is a simulator's report of a failed seed.
type failure struct {
	seed             uint64
	checker, message string
	panicked         bool
}

var (
	seedLine    = regexp.MustCompile(`(?m)^seed (\d+)(?: at [^ ]+)?: (.*)$`)
	checkerLine = regexp.MustCompile(`(?m)^seen by: (.*)$`)
)

// simulate runs seeds until one fails. It returns no failure if all pass, or with an error.
func (r *Runner) simulate(ctx context.Context, v variant, m *Mutant, from, seeds uint64) (*failure, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	span := []string{"--from", strconv.FormatUint(from, 10), "--seeds", strconv.FormatUint(seeds, 10)}
	args := slices.Concat(strings.Fields(m.Command), span, m.Args)
	cmd := exec.CommandContext(ctx, v.binary, args...)
	// Other mutants use the other processors.
	cmd.Env = append(os.Environ(), switchVariable+"="+strconv.Itoa(v.active), "GOMAXPROCS=1")
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	switch code := cmd.ProcessState.ExitCode(); {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("not done after %s: %w", r.Timeout, ctx.Err())
	case err != nil && !errors.As(err, &exit):
		return nil, fmt.Errorf("cannot run the simulator: %w", err)
	case code == simPassed:
		return nil, nil
	case code != simFailed && code != simPanicked:
		return nil, fmt.Errorf("the simulator exited with %d: %s", code, tail(out))
	default:
		return parseFailure(out, code == simPanicked)
	}
}

func parseFailure(out []byte, panicked bool) (*failure, error) {
	line := seedLine.FindSubmatch(out)
	if line == nil {
		return nil, fmt.Errorf("the simulator names no seed: %s", tail(out))
	}
	seed, err := strconv.ParseUint(string(line[1]), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("the simulator names an invalid seed: %w", err)
	}
	f := &failure{seed: seed, message: string(line[2]), panicked: panicked}
	if line := checkerLine.FindSubmatch(out); line != nil {
		f.checker = string(line[1])
	}
	return f, nil
}

func tail(out []byte) []byte { return out[max(0, len(out)-400):] }
