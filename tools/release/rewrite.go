package main

import (
	"errors"
	"go/format"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

// sourcePath is the module's path on main.
const sourcePath = "railyard"

// rewriteTree renames the module in every go.mod and import declaration below dir. Other text that looks like the path stays: the ALPN
// name and the protobuf descriptors are part of the wire.
func rewriteTree(dir string, to module.Version) error {
	return filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		rewrite := rewriteImports
		switch {
		case err != nil:
			return err
		case entry.Name() == ".git":
			return fs.SkipDir
		case entry.Name() == "go.mod":
			rewrite = rewriteGoMod
		case entry.IsDir() || filepath.Ext(name) != ".go":
			return nil
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if text, err = rewrite(name, text, to); err != nil {
			return err
		}
		return os.WriteFile(name, text, 0o644)
	})
}

func rename(path string, to module.Version) string {
	if path == sourcePath || strings.HasPrefix(path, sourcePath+"/") {
		return to.Path + path[len(sourcePath):]
	}
	return path
}

func rewriteImports(name string, text []byte, to module.Version) ([]byte, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, text, parser.ImportsOnly)
	if err != nil {
		return nil, err
	}
	for _, spec := range slices.Backward(file.Imports) {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			return nil, err
		}
		at := positions.Position(spec.Path.Pos()).Offset
		text = slices.Replace(text, at, at+len(spec.Path.Value), []byte(strconv.Quote(rename(path, to)))...)
	}
	return format.Source(text) // the new path may sort differently
}

// rewriteGoMod also handles the nested modules, which replace the main one by a relative directory.
func rewriteGoMod(name string, text []byte, to module.Version) ([]byte, error) {
	file, err := modfile.Parse(name, text, nil)
	if err != nil {
		return nil, err
	}
	err = file.AddModuleStmt(rename(file.Module.Mod.Path, to))
	for _, r := range file.Replace {
		if r.Old.Path == sourcePath {
			err = errors.Join(err, file.AddReplace(to.Path, "", r.New.Path, ""), file.DropReplace(sourcePath, ""),
				file.AddRequire(to.Path, to.Version), file.DropRequire(sourcePath))
		}
	}
	if err != nil {
		return nil, err
	}
	file.Cleanup()
	file.SortBlocks()
	return file.Format()
}
