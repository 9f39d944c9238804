package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	released "railyard/internal/support/release"
)

const (
	self = "test/nodes/releases"
	// linked is the package that link generates.
	linked = self + "/linked"
	// tree is the name of the working tree among the releases.
	tree = "tree"
	// oldest is the earliest release that the programs are linked with.
	oldest = "v0.13.0"
)

// release is a line of the table in docs/compatibility.md.
type release struct{ name, commit string }

// module returns the module path under which the release is linked beside the others.
func (r release) module() string { return "railyard" + r.commit }

var (
	// ownImport matches the start of an import of the library, but not of this test's packages, which all releases share.
	ownImport = regexp.MustCompile(`(?m)^((?:import|\t) ?(?:\w+ )?"railyard)(/(?:[^t]|t[^e]))`)
)

// listReleases returns the releases from the oldest on.
func listReleases(root string) (list []release, _ error) {
	all, err := released.List(root)
	for _, r := range all {
		if r.Name == oldest || list != nil {
			list = append(list, release{r.Name, r.Commit})
		}
	}
	if err == nil && list == nil {
		err = errors.New("docs/compatibility.md does not list " + oldest)
	}
	return list, err
}

func (r release) renameImports(source []byte) []byte {
	return ownImport.ReplaceAll(source, []byte("${1}"+r.commit+"$2"))
}

// export returns a directory with the release under its own module path. It is kept, because Go's build cache is keyed by the path.
func (r release) export(root, cache string) (string, error) {
	dir := filepath.Join(cache, r.module())
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	fresh, err := os.MkdirTemp(cache, "export")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(fresh)
	if err = released.Unpack(root, r.commit, fresh); err != nil {
		return "", err
	}
	if _, err = command(fresh, "go", "mod", "edit", "-module", r.module()); err != nil {
		return "", err
	}
	err = eachGoFile(fresh, func(path string, source []byte) error { return os.WriteFile(path, r.renameImports(source), 0o644) })
	if err != nil {
		return "", err
	}
	if err = os.Rename(fresh, dir); errors.Is(err, fs.ErrExist) { // a concurrent run was faster
		err = nil
	}
	return dir, err
}

// link builds one program in scratch that holds these releases, and the tree if withTree is set. Its sources are an overlay on the tree's
// module, and its compiler flags are the caller's. So Go's cache serves it the packages of the tree's other builds.
func link(root, cache, scratch string, releases []release, withTree bool) (binary string, _ error) {
	modfile := filepath.Join(scratch, "go.mod")
	steps := [][]string{{"cp", "go.mod", "go.sum", scratch}}
	sources := make(map[string][]byte)
	imports, starters := fmt.Sprintf("%q\n", "railyard/"+self+"/internal/world"), ""
	if withTree {
		imports += fmt.Sprintf("%q\n", "railyard/"+self+"/internal/adapter")
		starters += fmt.Sprintf("%q: adapter.Start,\n", tree)
	}
	for _, r := range releases {
		dir, err := r.export(root, cache)
		if err != nil {
			return "", err
		}
		err = eachGoFile(filepath.Join(root, self, "internal/adapter"), func(path string, source []byte) error {
			sources[filepath.Join(r.module(), filepath.Base(path))] = r.renameImports(source)
			return nil
		})
		if err != nil {
			return "", err
		}
		edit := []string{"go", "mod", "edit", "-require=" + r.module() + "@v0.0.0", "-replace=" + r.module() + "=" + dir, modfile}
		steps = append(steps, edit)
		imports += fmt.Sprintf("%s %q\n", r.module(), "railyard/"+linked+"/"+r.module())
		starters += fmt.Sprintf("%q: %s.Start,\n", r.name, r.module())
	}
	const program = "package main\nimport (\n%s)\nfunc main() { world.Main(map[string]world.Starter{\n%s}) }\n"
	sources["main.go"] = fmt.Appendf(nil, program, imports, starters)
	overlay, err := writeOverlay(scratch, filepath.Join(root, linked), sources)
	if err != nil {
		return "", err
	}
	// Each release registers the same protobuf names. None looks its own types up by name.
	const flags = "-ldflags=-w -X google.golang.org/protobuf/reflect/protoregistry.conflictPolicy=ignore"
	binary = filepath.Join(scratch, "linked")
	build := []string{"go", "build", "-buildvcs=false", flags, "-modfile", modfile, "-overlay", overlay, "-o", binary, "./" + linked}
	for _, args := range append(steps, build) {
		if _, err := command(root, args...); err != nil {
			return "", err
		}
	}
	return binary, nil
}

// writeOverlay writes sources into scratch, and returns the file that makes the go command see them in dir.
func writeOverlay(scratch, dir string, sources map[string][]byte) (string, error) {
	replace := make(map[string]string)
	for name, source := range sources {
		file := filepath.Join(scratch, strings.ReplaceAll(name, "/", "-"))
		replace[filepath.Join(dir, name)] = file
		if err := os.WriteFile(file, source, 0o644); err != nil {
			return "", err
		}
	}
	encoded, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(scratch, "overlay.json")
	return overlay, os.WriteFile(overlay, encoded, 0o644)
}

func eachGoFile(dir string, f func(path string, source []byte) error) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return f(path, source)
	})
}

// command returns the trimmed output of a command.
func command(dir string, args ...string) (string, error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(bytes.TrimSpace(out)), nil
}
