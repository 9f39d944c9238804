// Package release lists the earlier releases, and unpacks their source for the tests and benchmarks that compare with them.
package release

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// Release is a line of the table in docs/compatibility.md. A clone may have no tags.
type Release struct{ Name, Commit string }

var tableLine = regexp.MustCompile(`(?m)^\| (v\d+\.\d+\.\d+) \| ([0-9a-f]{7,40}) \|$`)

// Root returns the directory of the repository that contains the working directory.
func Root() (string, error) {
	top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", fmt.Errorf("finding the repository: %w", err)
	}
	return strings.TrimSpace(string(top)), nil
}

// List returns the releases of the repository at root, oldest first.
func List(root string) ([]Release, error) {
	page, err := os.ReadFile(filepath.Join(root, "docs/compatibility.md"))
	if err != nil {
		return nil, err
	}
	var list []Release
	for _, line := range tableLine.FindAllStringSubmatch(string(page), -1) {
		list = append(list, Release{line[1], line[2]})
	}
	if list == nil {
		return nil, errors.New("docs/compatibility.md has no table of releases")
	}
	return list, nil
}

// Commit returns the full hash of a release, or of any other revision.
func Commit(root, name string) (string, error) {
	list, err := List(root)
	if err != nil {
		return "", err
	}
	for _, r := range list {
		if r.Name == name {
			name = r.Commit
		}
	}
	hash, err := exec.Command("git", "-C", root, "rev-parse", "--verify", "--end-of-options", name+"^{commit}").Output()
	if err != nil {
		return "", fmt.Errorf("cannot find %s; a shallow clone needs git fetch --unshallow: %w", name, err)
	}
	return strings.TrimSpace(string(hash)), nil
}

// Unpack writes the source of a release, or of any other revision, into dir. It leaves out the excluded directories.
func Unpack(root, name, dir string, excluded ...string) error {
	commit, err := Commit(root, name)
	if err != nil {
		return err
	}
	args := []string{"-C", root, "archive", commit}
	for _, path := range excluded {
		args = append(args, ":(exclude)"+path)
	}
	archive, err := exec.Command("git", args...).Output()
	if err = errors.Join(err, os.MkdirAll(dir, 0o755)); err != nil {
		return fmt.Errorf("exporting %s: %w", name, err)
	}
	tar := exec.Command("tar", "--no-same-owner", "-xC", dir)
	tar.Stdin = bytes.NewReader(archive)
	if out, err := tar.CombinedOutput(); err != nil {
		return fmt.Errorf("unpacking %s: %w: %s", name, err, out)
	}
	return replaceRaft(root, dir)
}
