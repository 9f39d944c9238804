package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

const (
	looks    = "cmd/railyard/internal/top/testdata"
	all      = 10 * time.Minute
	patience = 30 * time.Second
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), all)
	err := run(ctx)
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, "terminal:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if _, err := exec.LookPath("tmux"); err != nil {
		return fmt.Errorf("tmux is the terminal here, install it: %w", err)
	}
	dir, err := os.MkdirTemp("", "railyard-terminal-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	tool := filepath.Join(dir, "railyard")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", tool, "./cmd/railyard").CombinedOutput(); err != nil {
		return fmt.Errorf("the tool cannot be built: %w\n%s", err, out)
	}
	failed := 0
	for _, view := range []struct {
		name, env string
		colored   bool
	}{{"colors", "", true}, {"NO_COLOR", "NO_COLOR=1 ", false}} {
		if err := see(ctx, &terminal{socket: filepath.Join(dir, view.name), tool: view.env + tool}, view.colored); err != nil {
			failed++
			fmt.Printf("FAILED %s: %v\n", view.name, err)
			continue
		}
		fmt.Printf("ok     %s: 80x24, 200x50 in the same run, a frozen node, q\n", view.name)
	}
	fmt.Printf("%d passed, %d failed\n", 2-failed, failed)
	if failed > 0 {
		return errors.New("the screens are not as they should be")
	}
	return nil
}

// see goes through one run of the tool.
func see(ctx context.Context, t *terminal, colored bool) (err error) {
	var frozen atomic.Bool
	address, end, err := serve(&frozen)
	if err != nil {
		return err
	}
	defer end()
	defer func() { err = errors.Join(err, t.end()) }()
	if err := t.start(ctx, address); err != nil {
		return err
	}
	for _, size := range [][2]int{{80, 24}, {200, 50}} {
		if err := t.resize(ctx, size); err != nil {
			return err
		}
		if err := t.shows(ctx, fmt.Sprintf("%dx%d", size[0], size[1])); err != nil {
			return err
		}
	}
	raw, err := t.tmux(ctx, "capture-pane", "-p", "-e", "-t", "top")
	if err != nil {
		return err
	}
	if strings.Contains(raw, "\x1b[31m") != colored {
		return fmt.Errorf("colors are wanted: %v; the screen is %q", colored, raw)
	}
	frozen.Store(true)
	old := func(screen string) bool { return strings.Contains(screen, "NO DATA since") }
	if err := t.await(ctx, "old data looks old", old); err != nil {
		return err
	}
	frozen.Store(false)
	if err := t.shows(ctx, "200x50"); err != nil {
		return err
	}
	if _, err := t.tmux(ctx, "send-keys", "-t", "top", "q"); err != nil {
		return err
	}
	return t.await(ctx, "q ends it well, and gives the screen back", func(screen string) bool {
		return strings.HasPrefix(screen, "before") && strings.Contains(screen, "ended with 0")
	})
}

// serve is a node that is looked at: it repeats its second snapshot, so that the screen stands still. Frozen, it does not answer.
func serve(frozen *atomic.Bool) (address string, end func(), err error) {
	var texts [2][]byte
	for i, name := range []string{"before.json", "after.json"} {
		if texts[i], err = os.ReadFile(filepath.Join(looks, name)); err != nil {
			return "", nil, err
		}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	over, finish := context.WithCancel(context.Background())
	var asked atomic.Int64
	server := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := int(asked.Add(1)) - 1
		if frozen.Load() {
			select {
			case <-over.Done():
			case <-r.Context().Done():
			}
			return
		}
		_, _ = w.Write(texts[min(n, 1)])
	})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(listener)
	}()
	return listener.Addr().String(), func() {
		finish()
		_ = server.Close()
		<-done
	}, nil
}

// terminal is a tmux server of its own with one window.
type terminal struct {
	socket, tool string
}

func (t *terminal) tmux(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "tmux", append([]string{"-S", t.socket, "-f", "/dev/null"}, args...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("tmux %s: %w: %s", args[0], err, out)
	}
	return string(out), nil
}

func (t *terminal) start(ctx context.Context, address string) error {
	line := fmt.Sprintf("echo before; TERM=screen-256color %s top %s; echo ended with $?; sleep 60", t.tool, address)
	_, err := t.tmux(ctx, "-u", "new-session", "-d", "-s", "top", "-x", "80", "-y", "24", "sh", "-c", line)
	return err
}

// end takes the terminal away, with all that runs in it.
func (t *terminal) end() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err := t.tmux(ctx, "kill-server")
	return err
}

// resize makes the window of another size. The status line is tmux's own: it is off.
func (t *terminal) resize(ctx context.Context, size [2]int) error {
	if _, err := t.tmux(ctx, "set-option", "-g", "status", "off"); err != nil {
		return err
	}
	_, err := t.tmux(ctx, "resize-window", "-t", "top", "-x", fmt.Sprint(size[0]), "-y", fmt.Sprint(size[1]))
	return err
}

// shows waits for a golden screen.
func (t *terminal) shows(ctx context.Context, name string) error {
	want, err := os.ReadFile(filepath.Join(looks, name+".golden"))
	if err != nil {
		return err
	}
	if err := t.await(ctx, name, func(screen string) bool { return screen == string(want) }); err != nil {
		return fmt.Errorf("%w\nwanted is\n%s", err, want)
	}
	return nil
}

// await looks at the screen until it is as wanted.
func (t *terminal) await(ctx context.Context, what string, is func(screen string) bool) error {
	over := time.After(patience)
	look := time.NewTicker(100 * time.Millisecond)
	defer look.Stop()
	for {
		screen, err := t.tmux(ctx, "capture-pane", "-p", "-t", "top")
		if err != nil {
			return err
		}
		if is(screen) {
			return nil
		}
		select {
		case <-look.C:
		case <-over:
			return fmt.Errorf("%s: after %v the screen is\n%s", what, patience, screen)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
