package lint

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// layers are the library's top-level folders. Each may import only those after it, whatever its wall says. The rule has no exception.
var layers = []string{"group", "actors", "discovery", "admin", "metrics", "snapshot", "endpoint", "rail", "supervision", "rma", "wire",
	"internal"}

// support serves tests and programs, and is no part of the library.
const support = "internal/support"

func topFolder(dir string) string {
	top, _, _ := strings.Cut(dir, "/")
	return top
}

// layerOf returns a package's place in layers, or -1 if it is above the library.
func layerOf(dir string) int {
	if below(dir, support) {
		return -1
	}
	return slices.Index(layers, topFolder(dir))
}

// ownImports returns the folders of this module that a file imports.
func ownImports(s *source) (dirs []string) {
	for _, imp := range s.file.Imports {
		if dir, ok := strings.CutPrefix(importPath(imp), module+"/"); ok {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func upward(files []*source) (found []finding) {
	for _, s := range production(files) {
		for _, dir := range ownImports(s) {
			if layerOf(dir) < layerOf(s.dir()) {
				found = append(found, finding{s.path, "imports " + dir + ", which is above it"})
			}
		}
	}
	return found
}

func TestImportsPointDown(t *testing.T) {
	holds(t, upward)
	for dir := range library {
		require.True(t, dir == "." || layerOf(dir) >= 0, "%s is in no layer", dir)
	}
	catches(t, upward, []snippet{
		{"down", "endpoint/x.go", "package x\nimport _ \"railyard/rail/nic\"", ""},
		{"up", "rail/nic/x.go", "package x\nimport _ \"railyard/endpoint/session\"", "is above it"},
		{"from internal", "internal/protoactor/x.go", "package x\nimport _ \"railyard/rma\"", "is above it"},
		{"into support", "wire/x.go", "package x\nimport _ \"railyard/internal/support/clock\"", "is above it"},
		{"from support", "internal/support/x/x.go", "package x\nimport _ \"railyard/rma\"", ""},
	})
}

// unshared finds the packages of internal that fewer than two top-level folders use, directly or through others of internal.
func unshared(files []*source) (found []finding) {
	importers, inside := make(map[string][]string), make(map[string]bool)
	for _, s := range goFiles(files) {
		inside[s.dir()] = s.in("internal")
		for _, dir := range ownImports(s) {
			if !s.test || below(dir, support) { // a test does not make a part of the library shared
				importers[dir] = append(importers[dir], s.dir())
			}
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(inside)) {
		if !inside[dir] {
			continue
		}
		users, seen := make(map[string]bool), make(map[string]bool)
		for todo := slices.Clone(importers[dir]); len(todo) > 0; todo = todo[1:] {
			switch next := todo[0]; {
			case !inside[next]:
				users[topFolder(next)] = true
			case !seen[next]:
				seen[next], todo = true, append(todo, importers[next]...)
			}
		}
		if len(users) < 2 {
			found = append(found, finding{dir, "fewer than two top-level folders use it: move it below its user"})
		}
	}
	return found
}

func TestInternalHoldsOnlyWhatIsShared(t *testing.T) {
	holds(t, unshared)
	usedBy := func(users ...string) []finding {
		texts := map[string]string{"internal/base/x/x.go": "package x", "internal/base/y/y.go": "package y\nimport _ \"railyard/internal/base/x\""}
		for _, name := range users {
			texts[name] = "package " + path.Base(path.Dir(name)) + "\nimport _ \"railyard/internal/base/y\""
		}
		var files []*source
		for name, text := range texts {
			s, err := parse(name, []byte(text))
			require.NoError(t, err)
			files = append(files, s)
		}
		return unshared(files)
	}
	require.Empty(t, usedBy("rail/x.go", "endpoint/x.go"))
	require.Len(t, usedBy("rail/x.go", "rail/tcp/x.go"), 2)
	require.Len(t, usedBy("rail/x.go", "endpoint/x_test.go"), 2)
}

func TestLayersCatch(t *testing.T) {
	importing := func(name, dir, imported, want string) snippet {
		return snippet{name, dir + "/x.go", "package x\nimport _ \"" + imported + "\"", want}
	}
	const refused = "must not import"
	catches(t, wallsOf, []snippet{
		importing("a new entry", "internal/gadget", "sync", "no wall is written down"),
		importing("within base", "internal/base/x", "railyard/internal/base/mem", ""),
		importing("base imports the library", "internal/base/x", "railyard/wire", refused),
		importing("base imports protoactor", "internal/base/x", protoactor+"/actor", refused),
		importing("the hooks import rma", "internal/protoactor/local", "railyard/rma", refused),
		importing("the hooks import a rail", "internal/protoactor/local", "railyard/rail", refused),
		importing("the hooks link gRPC", "internal/protoactor/local", "railyard/internal/protoactor/remoting", refused),
		importing("steering imports the session", "endpoint/railset", "railyard/endpoint/session", ""),
		importing("steering imports the endpoint", "endpoint/railset", "railyard/endpoint", refused),
		importing("steering imports flow control", "endpoint/railset", "railyard/endpoint/flow/outbound", refused),
		importing("the scheduler imports a rail", "endpoint/session/sched", "railyard/rail", refused),
		importing("flow control imports a rail", "endpoint/flow/outbound", "railyard/rail", refused),
		importing("the features import a rail", "wire/feature", "railyard/rail", refused),
		importing("the problems import a node", "admin/problems", "railyard/actors", refused),
		importing("support imports a node", "internal/support/x", "railyard/actors", refused),
		importing("the library imports support", "endpoint", "railyard/internal/support/clock", refused),
		importing("a layer imports support", "endpoint/flow/outbound", "railyard/internal/support/clock", refused),
	})
}
