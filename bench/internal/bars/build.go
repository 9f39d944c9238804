package bars

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"

	"railyard/internal/support/release"
)

// Contenders that are not directories of this module.
const (
	// Baseline is the contender "rails", built against the release or commit that --baseline names.
	Baseline = "baseline"
	// Reference is the same, built against this release. It stays fixed, so that small losses cannot add up over releases.
	Reference = "v0.13.0"
	// Perf is the command `railyard perf`.
	Perf = "perf"
	// UCX is ucx_perftest over TCP; UCXErrors is the same with peer error handling.
	UCX       = "ucx"
	UCXErrors = "ucx -e"
)

// Build builds contenders into a directory.
func Build(ctx context.Context, dir string, contenders []string) error {
	args := []string{"build", "-ldflags=-w", "-o", dir + string(filepath.Separator)}
	for _, name := range contenders {
		args = append(args, "railyard/bench/"+name)
	}
	return compile(exec.CommandContext(ctx, "go", args...))
}

func compile(cmd *exec.Cmd) error {
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot build a contender: %w\n%s", err, output)
	}
	return nil
}

// The scripts take the output file, and a commit's source. The baseline runs today's loads, so they may use only that commit's API.
const (
	fromRoot    = `set -eo pipefail; cd "$(go list -m -f '{{.Dir}}' railyard)"; `
	buildPerf   = fromRoot + `go build -ldflags=-w -o "$1" ./cmd/railyard`
	buildCommit = fromRoot + `tree=$2
rm -rf "$tree/bench/rails" "$tree/bench/internal" "$tree/internal/support"
cp -R bench/rails bench/internal "$tree/bench"
cp -R internal/support "$tree/internal"
go build -C "$tree/bench" -buildvcs=false -ldflags=-w -o "$1" ./rails`
)

// buildRelease builds the contender "rails" against a release or commit.
func buildRelease(ctx context.Context, output, name string) error {
	root, err := release.Root()
	if err != nil {
		return err
	}
	commit, err := release.Commit(root, name)
	if err != nil {
		return err
	}
	tree := output + "-" + commit
	if err := release.Unpack(root, commit, tree); err != nil {
		return err
	}
	return compile(exec.CommandContext(ctx, "bash", "-c", buildCommit, "bash", output, tree))
}

// build builds what the chosen rows need.
func (p Program) build(ctx context.Context, dir, baseline string) error {
	var names []string
	if p.Extra != nil {
		names = slices.Clone(p.Extra.Contenders)
	}
	for _, r := range p.Rows {
		for _, s := range r.everybody() {
			names = append(names, s.Contender)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		var err error
		switch name {
		case UCX, UCXErrors:
		case Perf:
			err = compile(exec.CommandContext(ctx, "bash", "-c", buildPerf, "bash", filepath.Join(dir, name)))
		case Baseline:
			err = buildRelease(ctx, filepath.Join(dir, name), baseline)
		case Reference:
			err = buildRelease(ctx, filepath.Join(dir, name), Reference)
		default:
			err = Build(ctx, dir, []string{name})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
