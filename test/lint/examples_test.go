package lint

import (
	"go/ast"
	"strings"
	"testing"
)

// within are packages of the library that applications have no use for by themselves.
var within = map[string]bool{"endpoint/session": true, "rail/tcp": true, "rail/verbs": true, "rail/railtest": true,
	"actors/actorstest": true, // its example needs a *testing.T, and runs as a test
	".":                 true, // it has only documentation
}

// shown: every package that applications import has an example that runs.
func shown(files []*source) []finding {
	have, at := make(map[string]bool), make(map[string]string)
	for _, s := range goFiles(files) {
		if _, ok := library[s.dir()]; !ok || within[s.dir()] || strings.Contains(s.dir(), "/internal/") {
			continue
		}
		at[s.dir()] = s.path
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && s.test && strings.HasPrefix(f.Name.Name, "Example") {
				have[s.dir()] = have[s.dir()] || strings.Contains(string(s.text), "// Output:")
			}
		}
	}
	var found []finding
	for dir, path := range at {
		if !have[dir] {
			found = append(found, finding{path, dir + " has no example that runs"})
		}
	}
	return found
}

func TestPackagesHaveExamples(t *testing.T) { holds(t, shown) }

func TestShownCatches(t *testing.T) {
	catches(t, shown, []snippet{
		{"none", "rail/x.go", "package rail", "no example"},
		{"one that does not run", "rail/x_test.go", "package rail_test\nfunc Example() {}", "no example"},
		{"one", "rail/x_test.go", "package rail_test\nfunc Example() {\n// Output: 1\n}", ""},
		{"a program", "cmd/railyard/x.go", "package main", ""},
	})
}
