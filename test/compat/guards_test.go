package compat

import (
	"maps"
	"os"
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

// breaks lists what the first release has and tr lacks.
func breaks(t *testing.T, tr *tree) []string {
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
	t.Parallel()
	for _, gone := range breaks(t, current) {
		t.Errorf("incompatible with %s: %s", firstRelease, gone)
	}
}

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
	broken := copyOfCurrent(t)
	for _, e := range edits {
		files, err := filepath.Glob(filepath.Join(broken.dir, e.dir, "*.go"))
		require.NoError(t, err)
		for _, file := range files {
			require.NoError(t, os.WriteFile(file, []byte(regexp.MustCompile(e.pattern).ReplaceAllString(readFile(t, file), e.with)), 0o600))
		}
	}
	found := breaks(t, broken)
	t.Log("\n" + strings.Join(found, "\n"))
	for _, e := range edits {
		assert.Contains(t, found, e.want)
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
