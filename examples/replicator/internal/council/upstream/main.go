// Upstream runs hashicorp/raft's own tests of its transport with our streams in place of TCP connections:
//
//	go run -C examples/replicator ./internal/council/upstream
//
// The module is copied to a folder that is removed, and of its tcp_transport.go the calls that listen and dial are changed (patches); each
// transport of a test is then a node of its own, and its connections are streams over rails. The tests give a leader 50 ms to be heard of,
// and an answer 200 ms, which a busy machine does not keep over whatever connections: all of their times are multiplied (--slower).
// It exits with 1 where a test fails, and where none has dialed. --list shows what is changed.
package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	raft      = "github.com/hashicorp/raft"
	metrics   = "github.com/hashicorp/go-metrics" // raft does not build with the library's version, so the copy takes this module's
	timeLimit = 10 * time.Minute
)

// layer is added to raft's package. It is Go, under a name that keeps it out of this one.
//
//go:embed layer.go.txt
var layer []byte

// patches are the changes in tcp_transport.go; each text is there once.
var patches = [][2]string{
	{"listener  *net.TCPListener", "listener  net.Listener"},
	{`net.Listen("tcp", bindAddr)`, `listenOnRails(bindAddr)`},
	{"listener:  list.(*net.TCPListener),", "listener:  list,"},
	{`net.DialTimeout("tcp", string(address), timeout)`, `dialOverRails(t.listener, string(address), timeout)`},
}

// suites are the tests that run.
var suites = []string{"TestNetworkTransport|TestTCPTransport", "^TestRaft_Integ$"}

func main() {
	list := flag.Bool("list", false, "show what is changed")
	slower := flag.Int("slower", 10, "by what the times of the tests are multiplied")
	flag.Parse()
	if *list {
		for _, p := range patches {
			fmt.Printf("- %s\n+ %s\n", p[0], p[1])
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	ctx, done := context.WithTimeout(ctx, timeLimit)
	err := run(ctx, *slower)
	done()
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "upstream:", err)
		os.Exit(1)
	}
}

// run copies, changes, and tests.
func run(ctx context.Context, slower int) (err error) {
	folder, err := os.MkdirTemp("", "raft")
	if err != nil {
		return fmt.Errorf("no folder for the copy: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	if err := change(ctx, folder); err != nil {
		return err
	}
	for _, file := range []string{"integ_test.go", "net_transport_test.go"} {
		if err := slow(filepath.Join(folder, file), slower); err != nil {
			return err
		}
	}
	if err := overlap(filepath.Join(folder, "net_transport_test.go")); err != nil {
		return err
	}
	for _, suite := range suites {
		if err := test(ctx, folder, suite); err != nil {
			return err
		}
	}
	return nil
}

var times = regexp.MustCompile(`\b\d+ ?\* ?time\.Millisecond`)

// slow multiplies the times in a file.
func slow(file string, by int) error {
	text, err := os.ReadFile(file)
	if err != nil || !times.Match(text) {
		return fmt.Errorf("raft has another shape: no times in %s: %w", filepath.Base(file), err)
	}
	return write(file, times.ReplaceAll(text, fmt.Appendf(nil, "%d*$0", by)))
}

// overlap removes a race from the two tests of the connection pool. They expect five concurrent calls to need three connections, but a call
// can end before the next one starts. The patched server answers only once it has three requests.
func overlap(file string) error {
	const anchor = "errCh := make(chan error, 100)\n"
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("reading raft's tests: %w", err)
	}
	if n := bytes.Count(text, []byte(anchor)); n != 2 {
		return fmt.Errorf("found %d tests of the connection pool in %s, expected 2", n, filepath.Base(file))
	}
	return write(file, bytes.ReplaceAll(text, []byte(anchor), []byte(anchor+"\trpcCh = holdFirst(3, rpcCh)\n")))
}

func change(ctx context.Context, folder string) error {
	there, err := output(ctx, "list", "-m", "-f", "{{.Dir}}", raft)
	if err != nil {
		return err
	}
	here, err := output(ctx, "list", "-m", "-f", "{{.Dir}}", "railyard")
	if err != nil {
		return err
	}
	pinned, err := output(ctx, "list", "-m", metrics)
	if err != nil {
		return err
	}
	if err := os.CopyFS(folder, os.DirFS(there)); err != nil {
		return fmt.Errorf("raft cannot be copied: %w", err)
	}
	file := filepath.Join(folder, "tcp_transport.go")
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("raft has another shape: %w", err)
	}
	for _, p := range patches {
		if bytes.Count(text, []byte(p[0])) != 1 {
			return fmt.Errorf("raft has another shape: %q is not in tcp_transport.go once", p[0])
		}
		text = bytes.Replace(text, []byte(p[0]), []byte(p[1]), 1)
	}
	if err := write(file, text); err != nil {
		return err
	}
	if err := write(filepath.Join(folder, "rails.go"), layer); err != nil {
		return err
	}
	mod := filepath.Join(folder, "go.mod")
	text, err = os.ReadFile(mod)
	if err != nil {
		return fmt.Errorf("raft is no module: %w", err)
	}
	return write(mod, fmt.Appendf(text, "\nrequire railyard v0.0.0\n\nreplace railyard => %s\n\nreplace %s => %s\n", here, metrics, pinned))
}

// write replaces a file of the copy, which may be for reading only.
func write(file string, text []byte) error {
	for _, name := range []string{filepath.Dir(file), file} {
		if err := os.Chmod(name, 0o700); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("the copy cannot be changed: %w", err)
		}
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return fmt.Errorf("the copy is not changed: %w", err)
	}
	return nil
}

func output(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "go", args...).Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// passed and dialed are what a run says of tests that passed, and of streams that were dialed (layer.go.txt).
var (
	passed = regexp.MustCompile(`(?m)^--- PASS`)
	dialed = regexp.MustCompile(`(?m)^streams dialed over rails: (\d+)$`)
)

// test runs one suite.
func test(ctx context.Context, folder, suite string) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-mod=mod", "-vet=off", "-count=1", "-v", "-run", suite, ".")
	cmd.Dir = folder
	cmd.Env = append(os.Environ(), "INTEG_TESTS=true")
	out, err := cmd.CombinedOutput()
	streams := 0
	for _, m := range dialed.FindAllSubmatch(out, -1) {
		n, _ := strconv.Atoi(string(m[1]))
		streams = max(streams, n)
	}
	tests := len(passed.FindAll(out, -1))
	if err != nil || tests == 0 || streams == 0 {
		return fmt.Errorf("%s: %d tests passed, %d streams were dialed: %w\n%s", suite, tests, streams, err, out[max(0, len(out)-8000):])
	}
	fmt.Printf("%s: %d tests passed, %d streams were dialed over rails\n", suite, tests, streams)
	return nil
}
