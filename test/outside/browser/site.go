package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// insideVariable is set in the copy of this program that has a network namespace of its own.
const insideVariable = "RAILYARD_BROWSER_INSIDE"

// isolated runs a check in such a copy, with its browser and its nodes. There it can use fixed ports, and a firewall.
func isolated(name string, check func(*site) error) func(context.Context, *bench) error {
	return func(ctx context.Context, b *bench) error {
		if os.Getenv(insideVariable) != "" {
			s := &site{bench: b, ctx: ctx}
			defer s.clear()
			if err := s.command("ip", "link", "set", "lo", "up"); err != nil {
				return err
			}
			return check(s)
		}
		self, err := os.Executable()
		if err != nil {
			return err
		}
		cmd := exec.CommandContext(ctx, "unshare", "--net", self, "--only", name, "--programs", b.programs, "--shots", b.shots,
			"--chromium", b.chromium)
		cmd.Env = append(os.Environ(), insideVariable+"=1")
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
		return cmd.Run()
	}
}

// site has real nodes, each in its own process. Node i has two rails, and its page at pageOf(i).
type site struct {
	*bench
	ctx   context.Context
	nodes []*program
}

func addressOf(node int) string { return "127.0.0.1:" + strconv.Itoa(7400+node) }
func portOf(node int) string    { return strconv.Itoa(7480 + node) }
func pageOf(node int) string    { return "http://127.0.0.1:" + portOf(node) + "/" }

func (s *site) node(i int, args ...string) (*program, error) {
	rails := fmt.Sprintf("%s,127.0.0.2:%d", addressOf(i), 7400+i)
	p, err := s.start(s.ctx, "page", append([]string{"--node", rails, "--admin", "127.0.0.1:" + portOf(i)}, args...)...)
	if err == nil {
		s.nodes = append(s.nodes, p)
	}
	return p, err
}

func (s *site) command(name string, args ...string) error {
	if out, err := exec.CommandContext(s.ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}

// clear kills the nodes.
func (s *site) clear() {
	for _, p := range slices.Backward(s.nodes) {
		p.kill()
	}
	s.nodes = nil
}

func (p *program) kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	_ = p.cmd.Wait()
}

func (p *program) freeze() error { return p.cmd.Process.Signal(syscall.SIGSTOP) }
func (p *program) thaw() error   { return p.cmd.Process.Signal(syscall.SIGCONT) }

// steps stops at the first that fails.
func steps(list ...func() error) error {
	for _, step := range list {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// soon returns a step that waits for a condition, for ten seconds of looks.
func (t *tab) soon(what, condition string, args ...any) func() error {
	return t.within(10*time.Second, what, condition, args...)
}

func (t *tab) within(limit time.Duration, what, condition string, args ...any) func() error {
	return func() error {
		if err := t.awaitFor(int(limit/lookEvery), what, fmt.Sprintf(condition, args...)); err != nil {
			banner, _ := ask[string](t, "document.title + ': ' + document.querySelector('main').innerText.slice(0, 300)")
			return errors.Join(err, fmt.Errorf("the page says %q", banner), t.shoot("failed"))
		}
		return nil
	}
}

// says returns a step that waits until an element's text matches a regular expression.
func (t *tab) says(selector, pattern string) func() error {
	return t.soon(selector+" says "+pattern, "new RegExp(%q).test(document.querySelector(%q).textContent)", pattern, selector)
}

func (t *tab) shoots(name string) func() error { return func() error { return t.shoot(name) } }
func (t *tab) runs(script string) func() error { return func() error { return t.run(script) } }

// presses returns a step that uses the keyboard, since a button moves whenever the banner gets a line.
func (t *tab) presses(selector string) func() error {
	return func() error {
		return chromedp.Do(t.ctx, chromedp.Focus(chromedp.CSS(selector)), chromedp.KeyEvent(kb.Enter))
	}
}
