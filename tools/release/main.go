// Release packages the checkout's HEAD under a public module path. It publishes nothing.
//
//	go run -C tools ./release --module example.com/railyard --version v1.0.0 --out DIR
//
// DIR, which must not exist, receives a tagged git repository (src), a module proxy directory (proxy), and binaries with their checksums
// (bin). docs/internals/releasing.md says how to use each.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// release is one run of the command.
type release struct {
	module   module.Version
	checkout string
	out      string
}

func main() {
	var r release
	flag.StringVar(&r.module.Path, "module", "", "module `path` that users will import, such as example.com/railyard")
	flag.StringVar(&r.module.Version, "version", "", "semantic `version`, such as v1.0.0")
	flag.StringVar(&r.out, "out", "bin/release", "output `directory`; a relative path starts at the root of the checkout")
	flag.Parse()
	if err := r.check(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(2)
	}
	if err := r.run(); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func (r *release) check(args []string) error {
	switch {
	case len(args) > 0 || r.module.Path == "" || r.module.Version == "":
		return errors.New("usage: release --module PATH --version VERSION [--out DIR]")
	case semver.Canonical(r.module.Version) != r.module.Version || module.IsPseudoVersion(r.module.Version):
		return fmt.Errorf("version %q is not of the form v1.2.3 or v1.2.3-rc.1", r.module.Version)
	}
	return module.Check(r.module.Path, r.module.Version)
}

func (r *release) run() (err error) {
	if r.checkout, err = run(".", nil, "git", "rev-parse", "--show-toplevel"); err != nil {
		return err
	}
	changed, err := run(r.checkout, nil, "git", "status", "--porcelain", "--untracked-files=no")
	if err != nil {
		return err
	}
	if changed != "" {
		return fmt.Errorf("the checkout has changes that HEAD lacks; commit or stash them:\n%s", changed)
	}
	if !filepath.IsAbs(r.out) {
		r.out = filepath.Join(r.checkout, r.out)
	}
	r.out = filepath.Clean(r.out)
	if err := errors.Join(os.MkdirAll(filepath.Dir(r.out), 0o755), os.Mkdir(r.out, 0o755)); err != nil {
		return fmt.Errorf("--out must name a new directory: %w", err)
	}
	for _, step := range []func() error{r.tagTree, r.writeProxy, r.buildBinaries} {
		if err := step(); err != nil {
			return errors.Join(err, os.RemoveAll(r.out))
		}
	}
	fmt.Printf("%s is in %s\n", r.module, r.out)
	return nil
}

func (r *release) src() string { return filepath.Join(r.out, "src") }

// run returns the trimmed output of a command. env is added to the environment.
func run(dir string, env []string, command ...string) (string, error) {
	cmd := exec.Command(command[0], command[1:]...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
