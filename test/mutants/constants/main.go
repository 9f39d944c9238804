package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"railyard/internal/support/mutation"
)

func main() {
	only := flag.String("only", "", "try only this constant, or those whose tests are in this directory")
	flag.Parse()
	rows := slices.DeleteFunc(witnesses(), func(w witness) bool { return *only != "" && w.constant != *only && w.dir != *only })
	if len(rows) == 0 || flag.NArg() > 0 {
		log.Fatal("-only must name a constant or a directory of the table, and there are no other arguments")
	}
	root, err := mutation.ModuleRoot()
	if err != nil {
		log.Fatal(err)
	}
	unproven := 0
	for _, w := range rows {
		verdict := "fails " + w.test
		if err := w.try(root); err != nil {
			unproven, verdict = unproven+1, "UNPROVEN: "+err.Error()
		}
		fmt.Printf("%-32s %s\n", w.constant+" = "+w.without, verdict)
	}
	fmt.Printf("%d constants, %d unproven\n", len(rows), unproven)
	os.Exit(min(unproven, 1))
}

// definition is where the source has a constant's value.
type definition struct {
	file     string
	from, to int
}

// parseScheduler returns the scheduler's source files, without its tests.
func parseScheduler(root string, set *token.FileSet) ([]*ast.File, error) {
	names, err := filepath.Glob(filepath.Join(root, sched, "*.go"))
	if err != nil {
		return nil, err
	}
	var files []*ast.File
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(set, name, nil, 0)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// definitions returns the scheduler's constants, except for enumerations, and the rules.
func definitions(root string) (map[string]definition, error) {
	found, set := make(map[string]definition), token.NewFileSet()
	files, err := parseScheduler(root, set)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		name := set.Position(file.Pos()).Filename
		for node := range ast.Preorder(file) {
			decl, ok := node.(*ast.GenDecl)
			if !ok || decl.Tok != token.CONST {
				continue
			}
			for _, spec := range decl.Specs {
				spec := spec.(*ast.ValueSpec)
				for i, value := range spec.Values {
					if id, ok := value.(*ast.Ident); !ok || id.Name != "iota" {
						found[spec.Names[i].Name] = definition{name, set.Position(value.Pos()).Offset, set.Position(value.End()).Offset}
					}
				}
			}
		}
	}
	return found, locateRules(root, found)
}

func locateRules(root string, found map[string]definition) error {
	for _, r := range rules {
		name := filepath.Join(root, r.file)
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if n := bytes.Count(text, []byte(r.constant)); n != 1 {
			return fmt.Errorf("%s has %q %d times", r.file, r.constant, n)
		}
		from := bytes.Index(text, []byte(r.constant))
		found[r.constant] = definition{name, from, from + len(r.constant)}
	}
	return nil
}

// try returns nil if the test passes with the constant, and fails without it. A panic or a failed build does not count.
func (w witness) try(root string) error {
	if out, err := w.goTest(root); err != nil {
		return fmt.Errorf("the test fails with the constant too: %w\n%s", err, out)
	}
	scratch, err := os.MkdirTemp("", "constants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	overlay, err := w.overlay(root, scratch)
	if err != nil {
		return err
	}
	out, _ := w.goTest(root, "-overlay", overlay) // its output says how it failed
	if !bytes.Contains(out, []byte("--- FAIL: "+w.test)) || bytes.Contains(out, []byte("panic: ")) {
		return fmt.Errorf("no assertion of %s fails:\n%s", w.test, out)
	}
	return nil
}

// overlay writes the changed source into scratch, and returns the file that makes the go command use it.
func (w witness) overlay(root, scratch string) (string, error) {
	all, err := definitions(root)
	if err != nil {
		return "", err
	}
	d := all[w.constant]
	text, err := os.ReadFile(d.file)
	if err != nil {
		return "", err
	}
	source, overlay := filepath.Join(scratch, "changed.go"), filepath.Join(scratch, "overlay.json")
	if err := os.WriteFile(source, slices.Concat(text[:d.from], []byte(w.without), text[d.to:]), 0o600); err != nil {
		return "", err
	}
	list, err := json.Marshal(map[string]map[string]string{"Replace": {d.file: source}})
	if err != nil {
		return "", err
	}
	return overlay, os.WriteFile(overlay, list, 0o600)
}

func (w witness) goTest(root string, flags ...string) ([]byte, error) {
	cmd := exec.Command("go", append([]string{"test", "./" + w.dir, "-vet=off", "-timeout=1m", "-run=^" + w.test + "$"}, flags...)...)
	cmd.Dir = root
	return cmd.CombinedOutput()
}
