package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
)

// source is where the programs are built from, as seen from here.
const source = "../../.."

// bench is what all looks share: the browser, the programs as built, and what checks a page.
type bench struct {
	options
	dir     string // of programs and profile; gone at the end
	browser context.Context
	end     []func()
}

func newBench(ctx context.Context, o options) (*bench, error) {
	dir, err := os.MkdirTemp("", "railyard-browser-")
	if err != nil {
		return nil, err
	}
	b := &bench{options: o, dir: dir}
	b.end = append(b.end, func() { _ = os.RemoveAll(dir) })
	if err := b.prepare(ctx); err != nil {
		b.close()
		return nil, err
	}
	return b, nil
}

// prepare builds the programs and starts the browser.
func (b *bench) prepare(ctx context.Context) error {
	if b.shots != "" {
		if err := os.MkdirAll(b.shots, 0o755); err != nil {
			return err
		}
	}
	if b.programs == "" {
		b.programs = b.dir
		build := exec.CommandContext(ctx, "go", "build", "-o", b.dir+string(filepath.Separator), "./cmd/railyard", "./test/outside/page")
		build.Dir = source
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("the programs cannot be built: %w\n%s", err, out)
		}
	}
	path, err := exec.LookPath(b.chromium)
	if err != nil {
		return fmt.Errorf("there is no browser to look with: install Chromium, or name it with --chromium: %w", err)
	}
	flags := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU, // root has no sandbox, and sees our own pages alone
		chromedp.WSURLReadTimeout(patience), chromedp.UserDataDir(filepath.Join(b.dir, "profile")), chromedp.WindowSize(1280, 800),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	ctx, stop := chromedp.NewExecAllocator(ctx, flags...)
	b.end = append(b.end, stop)
	b.browser, stop = chromedp.NewContext(ctx)
	b.end = append(b.end, stop)
	if err := chromedp.Do(b.browser); err != nil {
		return fmt.Errorf("the browser does not start: %w", err)
	}
	return nil
}

// close ends everything, the latest first.
func (b *bench) close() {
	for len(b.end) > 0 {
		last := len(b.end) - 1
		b.end[last]()
		b.end = b.end[:last]
	}
}

// program is one of ours that serves a page.
type program struct {
	url   string
	cmd   *exec.Cmd
	in    io.WriteCloser
	lines *bufio.Scanner
	said  strings.Builder // its standard output
}

var address = regexp.MustCompile(`http://127\.0\.0\.1:\d+/`)

// start runs a program until it says where its page is.
func (b *bench) start(ctx context.Context, name string, args ...string) (*program, error) {
	p := &program{cmd: exec.CommandContext(ctx, filepath.Join(b.programs, name), args...)}
	p.cmd.Stderr = os.Stderr
	p.cmd.Cancel = func() error { return p.cmd.Process.Signal(os.Interrupt) }
	p.cmd.WaitDelay = 20 * time.Second
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("%s does not start: %w", name, err)
	}
	p.lines = bufio.NewScanner(out)
	for p.url == "" {
		line, err := p.line()
		if err != nil {
			return nil, errors.Join(fmt.Errorf("%s ended before it showed a page: %w", name, err), p.cmd.Wait())
		}
		p.url = address.FindString(line)
	}
	return p, nil
}

// line is the next one that the program prints.
func (p *program) line() (string, error) {
	if !p.lines.Scan() {
		return "", errors.Join(io.ErrUnexpectedEOF, p.lines.Err())
	}
	p.said.WriteString(p.lines.Text() + "\n")
	return p.lines.Text(), nil
}

// interrupt is Ctrl-C; it gives all that the program has said.
func (p *program) interrupt() (string, error) {
	if err := p.cmd.Process.Signal(os.Interrupt); err != nil {
		return p.said.String(), err
	}
	return p.rest()
}

// leave closes the program's input, which ends it.
func (p *program) leave() error {
	_ = p.in.Close()
	_, err := p.rest()
	return err
}

func (p *program) rest() (string, error) {
	for p.lines.Scan() {
		p.said.WriteString(p.lines.Text() + "\n")
	}
	if err := p.cmd.Wait(); err != nil {
		return p.said.String(), fmt.Errorf("%s did not end well: %w\n%s", filepath.Base(p.cmd.Path), err, p.said.String())
	}
	return p.said.String(), nil
}
