package lint

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// audience matches the first sentence of an importable package's comment.
var audience = regexp.MustCompile(`^Package \w+ (is|is not|has no API) for applications`)

// audiences returns, for each package of the library that others can import, the verb by which its comment says whom it is for, or "".
func audiences(files []*source) map[string]string {
	verbs := make(map[string]string)
	for _, s := range goFiles(files) {
		if s.dir() != "." && layerOf(s.dir()) < 0 || slices.Contains(strings.Split(s.dir(), "/"), "internal") {
			continue
		}
		if m := audience.FindStringSubmatch(s.file.Doc.Text()); m != nil {
			verbs[s.dir()] = m[1]
		} else if verbs[s.dir()] == "" {
			verbs[s.dir()] = ""
		}
	}
	return verbs
}

func unaddressed(files []*source) (found []finding) {
	for dir, verb := range audiences(production(files)) {
		if verb == "" {
			found = append(found, finding{dir, `its comment must begin with "Package NAME is for applications" or "is not for applications"`})
		}
	}
	return found
}

func TestPackagesSayWhomTheyAreFor(t *testing.T) {
	holds(t, unaddressed)
	catches(t, unaddressed, []snippet{
		{"silent", "rail/x/x.go", "// Package x counts. It is not for applications.\npackage x", "must begin with"},
		{"for them", "rail/x/x.go", "// Package x is for applications: it counts.\npackage x", ""},
		{"not for them", "rail/x/x.go", "// Package x is not for applications.\npackage x", ""},
		{"internal", "actors/internal/x/x.go", "package x", ""},
	})
}

// shown: every package that applications import has an example that runs.
func shown(files []*source) []finding {
	have, at := make(map[string]bool), make(map[string]string)
	verbs := audiences(files)
	for _, s := range goFiles(files) {
		// The example of actorstest needs a *testing.T, and runs as a test.
		if verb, ok := verbs[s.dir()]; !ok || verb != "" && verb != "is" || s.dir() == "actors/actorstest" {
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
		{"not for applications", "rail/x.go", "// Package rail is not for applications.\npackage rail", ""},
		{"a program", "cmd/railyard/x.go", "package main", ""},
	})
}
