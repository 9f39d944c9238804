package main

import (
	"fmt"
	"slices"
	"strings"

	"railyard/test/nodes/releases/internal/program"
)

func commaList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

// partners checks the flags that name releases, and returns those that may run beside the subject.
func (o options) partners(releases []release) ([]string, error) {
	var names []string
	for _, r := range releases {
		names = append(names, r.name)
	}
	subject := slices.Index(append(names, tree), o.subject)
	if subject < 0 {
		return nil, fmt.Errorf("--subject %q is neither %q nor a release since %s", o.subject, tree, oldest)
	}
	earlier, chosen := names[:subject], commaList(o.releases)
	for _, name := range commaList(o.against) {
		if !slices.Contains(earlier, name) {
			return nil, fmt.Errorf("--against %q is not among %v", name, earlier)
		}
	}
	for _, name := range chosen {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("--releases %q is not among %v", name, names)
		}
	}
	return slices.DeleteFunc(earlier, func(name string) bool { return len(chosen) > 0 && !slices.Contains(chosen, name) }), nil
}

// partner returns the release of a program's old nodes, or its yardstick. It is the subject if the program has neither.
func (b *batch) partner(p *program.Program) string {
	if len(b.earlier) == 0 || !p.Mixed() && !p.Timed {
		return b.subject
	}
	return b.earlier[p.Seed%uint64(len(b.earlier))]
}

// needed returns the releases on which the programs run.
func (b *batch) needed(programs []*program.Program) map[string]bool {
	names := map[string]bool{b.subject: true}
	for _, name := range commaList(b.against) {
		names[name] = true
	}
	for _, p := range programs {
		names[b.partner(p)] = true
	}
	return names
}
