package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

const protoactor = "github.com/asynkron/protoactor-go"

// timeLimit bounds the run.
const timeLimit = 15 * time.Minute

// packageLimit bounds the tests of a package. It is well below timeLimit, so that a test which hangs prints its goroutines.
const packageLimit = 5 * time.Minute

// repeats is how often tests are tried again that fail by protoactor's own fault.
const repeats = 2

func main() {
	list := flag.Bool("list", false, "say what is changed and what does not run")
	verbose := flag.Bool("v", false, "show each test")
	flag.Parse()
	if *list {
		show(os.Stdout)
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	ctx, done := context.WithTimeout(ctx, timeLimit)
	err := run(ctx, *verbose)
	done()
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "upstream:", err)
		os.Exit(1)
	}
}

func show(out io.Writer) {
	for _, p := range patches {
		fmt.Fprintf(out, "%s\n\t- %s\n\t+ %s\n", p.file, strings.TrimSpace(p.was), strings.TrimSpace(p.is))
	}
	for _, file := range switchedOff {
		fmt.Fprintf(out, "%s\n\tis no comment any more\n", file)
	}
	for _, f := range flaky {
		fmt.Fprintf(out, "repeated where it fails: %s: %s\n", f.where(), f.why)
	}
	for _, l := range left {
		fmt.Fprintf(out, "not run: %s: %s\n", l.where, l.why)
	}
}

// run copies, changes, and tests.
func run(ctx context.Context, verbose bool) (err error) {
	folder, err := os.MkdirTemp("", "upstream")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	root, err := output(ctx, "list", "-m", "-f", "{{.Dir}}", protoactor)
	if err != nil {
		return err
	}
	copied := filepath.Join(folder, "protoactor-go")
	if err := copyModule(root, copied); err != nil {
		return err
	}
	if err := apply(copied, patches); err != nil {
		return err
	}
	for _, file := range switchedOff {
		if err := switchOn(copied, file); err != nil {
			return err
		}
	}
	modfile, err := replaced(ctx, folder, copied)
	if err != nil {
		return err
	}
	t := tester{modfile: modfile, verbose: verbose}
	failed, err := t.run(ctx, nil, packages...)
	for try := 0; err != nil && try < repeats && tolerated(failed); try++ {
		err = nil
		for _, f := range flaky {
			if !slices.Contains(failed, f.test) {
				continue
			}
			fmt.Printf("== %s failed, and is tried again: %s\n", f.where(), f.why)
			_, again := t.run(ctx, []string{"-run", "^" + f.test + "$"}, f.pkg)
			err = errors.Join(err, again)
		}
	}
	return err
}

// tester runs tests of the copy.
type tester struct {
	modfile string
	verbose bool
}

// run gives the names of the tests that failed; none with an error: it was something else.
func (t tester) run(ctx context.Context, flags []string, packages ...string) (failed []string, err error) {
	args := append([]string{"test", "-modfile=" + t.modfile, "-mod=mod", "-count=1", "-timeout", packageLimit.String()}, flags...)
	if t.verbose {
		args = append(args, "-v")
	}
	for _, p := range packages {
		args = append(args, protoactor+"/"+p)
	}
	var seen bytes.Buffer
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stdout, cmd.Stderr = io.MultiWriter(os.Stdout, &seen), os.Stderr
	err = cmd.Run()
	return failures(seen.String()), err
}

// failures gives the names of the tests that failed by what go test has printed, without those inside others.
func failures(printed string) (names []string) {
	for _, found := range failure.FindAllStringSubmatch(printed, -1) {
		names = append(names, found[1])
	}
	return names
}

var failure = regexp.MustCompile(`(?m)^--- FAIL: (\S+)`)

// tolerated reports whether all that has failed may fail by protoactor's own fault.
func tolerated(failed []string) bool {
	for _, name := range failed {
		if !slices.ContainsFunc(flaky, func(f flake) bool { return f.test == name }) {
			return false
		}
	}
	return len(failed) > 0
}

// output gives what a go command prints.
func output(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stderr = os.Stderr
	b, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(b)), nil
}

// copyModule copies files, which can be changed then.
func copyModule(from, to string) error {
	return filepath.WalkDir(from, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		part, err := filepath.Rel(from, name)
		if err != nil {
			return err
		}
		target := filepath.Join(to, part)
		if d.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(target, text, 0o600)
	})
}

// replaced makes a go.mod, with its go.sum, in which the copy stands for protoactor.
func replaced(ctx context.Context, folder, copied string) (string, error) {
	own, err := output(ctx, "env", "GOMOD")
	if err != nil {
		return "", err
	}
	modfile := filepath.Join(folder, "go.mod")
	for _, ext := range []string{".mod", ".sum"} {
		text, err := os.ReadFile(strings.TrimSuffix(own, ".mod") + ext)
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(filepath.Join(folder, "go"+ext), text, 0o600); err != nil {
			return "", err
		}
	}
	_, err = output(ctx, "mod", "edit", "-replace", protoactor+"="+copied, modfile)
	return modfile, err
}
