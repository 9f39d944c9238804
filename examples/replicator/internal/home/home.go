// Package home expands the home directory in paths that no shell has seen: those in a settings file, or behind --flag=.
package home

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
)

// File expands a leading ~, ~USER, $HOME or ${HOME}, unless a file has the path as it is written.
func File(path string) (string, error) { return expand(path, path) }

// Data is File for a data directory. The path stays as it is if a volume's files are in a directory literally named so.
func Data(dir string) (string, error) {
	return expand(dir, filepath.Join(dir, "log"), filepath.Join(dir, "image"), filepath.Join(dir, "index"))
}

// expand returns path unchanged if one of the given files exists.
func expand(path string, files ...string) (string, error) {
	first, rest, _ := strings.Cut(path, "/")
	if !strings.HasPrefix(first, "~") && first != "$HOME" && first != "${HOME}" {
		return path, nil
	}
	for _, file := range files {
		switch _, err := os.Lstat(file); {
		case err == nil:
			return path, nil
		case !errors.Is(err, fs.ErrNotExist):
			return "", fmt.Errorf("cannot tell whether %q is meant literally: %w; give an absolute path", path, err)
		}
	}
	dir, err := directory(first)
	if _, unknown := errors.AsType[user.UnknownUserError](err); unknown { // a shell does the same
		return path, nil
	}
	if err != nil {
		return "", fmt.Errorf("cannot expand %q: %w; give an absolute path", path, err)
	}
	return filepath.Join(dir, rest), nil
}

// directory returns the home directory that the first element of a path stands for.
func directory(element string) (string, error) {
	name, named := strings.CutPrefix(element, "~")
	if !named || name == "" {
		return os.UserHomeDir()
	}
	u, err := user.Lookup(name)
	if err != nil {
		return "", err
	}
	return u.HomeDir, nil
}
