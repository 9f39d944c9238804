package compat

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// breaks lists what a release has and tr lacks.
func breaks(t *testing.T, released, tr *tree) []string {
	var found []string
	for _, change := range apidiff.ModuleChanges(exports(t, released), exports(t, tr)).Changes {
		if !change.Compatible {
			found = append(found, "API "+change.Message)
		}
	}
	for _, program := range []string{"./cmd/railyard", "./examples/replicator"} {
		found = append(found, lostFlags(t, released.build(t, program), tr.build(t, program))...)
	}
	return slices.Concat(found, missing(t, surface(t, released), surface(t, tr)), missing(t, frameKinds(t, released), frameKinds(t, tr)))
}

func TestNothingReleasedIsGone(t *testing.T) {
	forEachRelease(t, func(t *testing.T, release *tree) {
		for _, gone := range breaks(t, release, current) {
			t.Errorf("incompatible with %s: %s", release.name, gone)
		}
	})
}

// TestGuardsNoticeBreaks removes one name of each kind from v0.2.0, and compares the result with each release up to that one.
func TestGuardsNoticeBreaks(t *testing.T) {
	t.Parallel()
	edits := []struct{ dir, pattern, with, want string }{
		{"actors", `func SerializeWith\(`, "func serializeWith(", "API ./actors.SerializeWith: removed"},
		{"cmd/railyard/internal/cli", `"senders"`, `"callers"`, "flag railyard perf --senders"},
		{"examples/replicator", `scrubCommand\(\),`, "", "command replicator scrub"},
		{"examples/replicator/node", `yaml:"secret-file"`, `yaml:"key-file"`, "yaml examples/replicator/node.Config secret-file"},
		{"snapshot", `json:"window_full"`, `json:"full"`, "json snapshot.Endpoint window_full"},
		{"metrics", `"railyard_rail_up"`, `"railyard_up"`, "metric railyard_rail_up"},
		{"admin", `"GET /api/stream"`, `"GET /api/events"`, "route GET /api/stream"},
		{"wire", `KindForget: +\{.*`, "", "frame 8 Forget"},
	}
	var script strings.Builder
	for _, e := range edits {
		fmt.Fprintf(&script, "sed -Ei 's#%s#%s#g' %s/*.go\n", e.pattern, e.with, e.dir)
	}
	broken, err := export("a broken v0.2.0", releases[1].commit, script.String())
	require.NoError(t, err)
	for _, release := range releases[:2] {
		found := breaks(t, release, broken)
		t.Logf("%s:\n%s", release.name, strings.Join(found, "\n"))
		for _, e := range edits {
			assert.Contains(t, found, e.want, release.name)
		}
	}
}

// exports loads the packages that a program can import.
func exports(t *testing.T, tr *tree) *apidiff.Module {
	paths := strings.Fields(run(t, tr.dir, "go", "list", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./..."))
	paths = slices.DeleteFunc(paths, func(p string) bool { return !strings.HasPrefix(p, "railyard/") || strings.Contains(p, "/internal/") })
	loaded, err := packages.Load(&packages.Config{Dir: tr.dir, Mode: packages.NeedName | packages.NeedTypes}, paths...)
	require.NoError(t, err)
	module := &apidiff.Module{Path: "railyard"}
	for _, p := range loaded {
		require.Empty(t, p.Errors)
		module.Packages = append(module.Packages, p.Types)
	}
	return module
}

var (
	helpFlag     = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+)`)
	helpCommands = regexp.MustCompile(`Available Commands:\n((?:  .*\n)+)`)
)

// lostFlags walks the old program's help and offers each command and flag to the new one, where it may be hidden or deprecated.
func lostFlags(t *testing.T, old, now string, words ...string) (lost []string) {
	help := func(binary string, flag ...string) string {
		// A flag without its value fails, but not as unknown.
		out, _ := command(t.Context(), ".", slices.Concat([]string{binary}, words, []string{"--help"}, flag)...).CombinedOutput()
		return string(out)
	}
	name := strings.Join(append([]string{filepath.Base(old)}, words...), " ")
	if !strings.Contains(help(now), "Usage:\n  "+name) {
		return []string{"command " + name}
	}
	text := help(old)
	for _, match := range helpFlag.FindAllStringSubmatch(text, -1) {
		for _, flag := range match[1:] {
			if flag != "" && regexp.MustCompile(`unknown (shorthand )?flag`).MatchString(help(now, flag)) {
				lost = append(lost, "flag "+name+" "+flag)
			}
		}
	}
	if list := helpCommands.FindStringSubmatch(text); list != nil {
		for line := range strings.Lines(list[1]) {
			lost = append(lost, lostFlags(t, old, now, slices.Concat(words, strings.Fields(line)[:1])...)...)
		}
	}
	return lost
}

func frameKinds(t *testing.T, tr *tree) map[string]bool {
	kinds := make(map[string]bool)
	for kind := range strings.SplitSeq(run(t, ".", tr.build(t, "peer"), "--kinds"), "\n") {
		kinds["frame "+kind] = true
	}
	return kinds
}

func missing(t *testing.T, old, now map[string]bool) []string {
	require.NotEmpty(t, old)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(old)), func(name string) bool { return now[name] })
}
