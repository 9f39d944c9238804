package compat

import (
	"flag"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var record = flag.Bool("record", false, "write the file in api, if it is missing")

// programs has the package of each program whose commands and flags are guaranteed.
var programs = map[string]string{"railyard": "./cmd/railyard", "replicator": "./examples/replicator"}

// recordFile lists the names of a release, one on each line.
func (tr *tree) recordFile() string { return filepath.Join("api", tr.name+".txt") }

// recorded returns the names of the last release.
func recorded(t *testing.T) map[string]bool {
	require.FileExists(t, last.recordFile(), "see docs/internals/releasing.md")
	set := make(map[string]bool)
	for line := range strings.Lines(readFile(t, last.recordFile())) {
		set[strings.TrimSpace(line)] = true
	}
	return set
}

// The test is not parallel, so that -record has written its file before others read it.
func TestRecordsAreComplete(t *testing.T) {
	if _, err := os.Stat(last.recordFile()); err != nil && *record {
		lines := slices.Sorted(maps.Keys(names(t, last)))
		require.NoError(t, os.WriteFile(last.recordFile(), []byte(strings.Join(lines, "\n")+"\n"), 0o644))
		return
	}
	require.Empty(t, missing(t, names(t, last), recorded(t)), "not in %s", last.recordFile())
}

// names returns a tree's exported names, commands, flags, JSON fields, configuration keys, metrics, routes and kinds of frames.
func names(t *testing.T, tr *tree) map[string]bool {
	set := surface(t, tr)
	maps.Copy(set, frameKinds(t, tr))
	for _, pkg := range exports(t, tr).Packages {
		for _, name := range pkg.Scope().Names() {
			addExported(set, pkg.Scope().Lookup(name))
		}
	}
	for _, pkg := range programs {
		addCommands(t, set, tr.build(t, pkg))
	}
	return set
}

// addExported adds an exported object, with its methods and fields.
func addExported(set map[string]bool, object types.Object) {
	if !object.Exported() {
		return
	}
	name := "name " + strings.TrimPrefix(object.Pkg().Path(), "railyard/") + "." + object.Name()
	set[name] = true
	if _, isType := object.(*types.TypeName); !isType {
		return
	}
	members := fields(object.Type())
	for _, receiver := range []types.Type{object.Type(), types.NewPointer(object.Type())} {
		for method := range types.NewMethodSet(receiver).Methods() {
			members = append(members, method.Obj())
		}
	}
	for _, member := range members {
		if member.Exported() {
			set[name+"."+member.Name()] = true
		}
	}
}

// fields returns the fields of a struct, and of the structs that it embeds by value.
func fields(typ types.Type) (list []types.Object) {
	structure, ok := typ.Underlying().(*types.Struct)
	if !ok {
		return nil
	}
	for field := range structure.Fields() {
		list = append(list, field)
		if field.Embedded() {
			list = append(list, fields(field.Type())...)
		}
	}
	return list
}

var (
	helpFlag     = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+)`)
	helpCommands = regexp.MustCompile(`Available Commands:\n((?:  .*\n)+)`)
	unknownFlag  = regexp.MustCompile(`unknown (shorthand )?flag`)
)

func help(t *testing.T, binary string, words []string, flags ...string) string {
	// A flag without its value fails, but not as unknown.
	out, _ := command(t.Context(), ".", slices.Concat([]string{binary}, words, []string{"--help"}, flags)...).CombinedOutput()
	return string(out)
}

// addCommands adds a command, and the flags and subcommands that its help lists.
func addCommands(t *testing.T, set map[string]bool, binary string, words ...string) {
	name := strings.Join(append([]string{filepath.Base(binary)}, words...), " ")
	text := help(t, binary, words)
	require.Contains(t, text, "Usage:\n  "+name)
	set["command "+name] = true
	for _, match := range helpFlag.FindAllStringSubmatch(text, -1) {
		for _, spelling := range match[1:] {
			if spelling != "" {
				set["flag "+name+" "+spelling] = true
			}
		}
	}
	if list := helpCommands.FindStringSubmatch(text); list != nil {
		for line := range strings.Lines(list[1]) {
			addCommands(t, set, binary, slices.Concat(words, strings.Fields(line)[:1])...)
		}
	}
}

// accepts reports whether a recorded name is a command or flag that the tree accepts. Its help omits hidden and deprecated ones.
func accepts(t *testing.T, tr *tree, name string) bool {
	words := strings.Fields(name)
	switch last := len(words) - 1; words[0] {
	case "command":
		return strings.Contains(help(t, tr.build(t, programs[words[1]]), words[2:]), "Usage:\n  "+strings.Join(words[1:], " "))
	case "flag":
		return !unknownFlag.MatchString(help(t, tr.build(t, programs[words[1]]), words[2:last], words[last]))
	default:
		return false
	}
}
