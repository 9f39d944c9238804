package lint

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

const architecturePage = "docs/internals/architecture.md"

// unmapped compares the first column of the tables in the architecture's section "Packages" with the library's packages.
func unmapped(files []*source) (found []finding) {
	listed, exist := make(map[string]bool), make(map[string]bool)
	for _, page := range only(files, func(s *source) bool { return s.path == architecturePage }) {
		_, section, _ := strings.Cut(string(page.text), "## Packages\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for line := range strings.Lines(section) {
			if row, ok := strings.CutPrefix(line, "|"); ok {
				first, _, _ := strings.Cut(row, "|")
				for _, name := range codeSpan.FindAllStringSubmatch(first, -1) {
					listed[name[1]] = true
				}
			}
		}
	}
	for _, s := range production(files) {
		if s.dir() != "." && !s.in("bench", "cmd", "examples", "tools", "internal/support") {
			exist[s.dir()] = true
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(exist)) {
		if !listed[dir] {
			found = append(found, finding{architecturePage, "its tables lack " + dir})
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(listed)) {
		if !exist[dir] {
			found = append(found, finding{architecturePage, dir + " is no package of the library"})
		}
	}
	return found
}

func TestTheArchitectureListsEachPackage(t *testing.T) {
	holds(t, unmapped)
	catches(t, unmapped, []snippet{
		{"a new package", "actors/gadget/x.go", "package gadget", "its tables lack actors/gadget"},
		{"a package that is gone", architecturePage, "## Packages\n| `rail/gone` | uses `wire` |\n", "rail/gone is no package"},
		{"a program", "cmd/x/x.go", "package main", ""},
	})
}
