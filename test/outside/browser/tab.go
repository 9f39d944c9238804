package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

//go:embed probe.js
var probe string

// axe is axe-core, which finds what keeps people from using a page; its license is in its first lines.
//
//go:embed axe.min.js
var axe string

const (
	// patience is how long the browser may take to start: nothing here is a promise about time, but what measures it.
	patience = 3 * time.Minute
	// A page is looked at so often for what it does at once. Looks are counted, not time: on a machine that stands still nobody looks.
	looks     = 600
	lookEvery = 200 * time.Millisecond
)

// tab is one page in the browser. It notes what the console says and whom the page asks.
type tab struct {
	bench *bench
	ctx   context.Context
	close context.CancelFunc

	mu sync.Mutex
	// Owner: mu.
	hosts      []string // whom the page may ask: those that were visited
	complaints []string
	requests   int
}

// open shows a page. Its tab ends with the bench, if not before.
func (b *bench) open(page string) (*tab, error) {
	t := &tab{bench: b}
	t.ctx, t.close = chromedp.NewContext(b.browser)
	b.end = append(b.end, t.close)
	if err := errors.Join(chromedp.Listen(t.ctx, t.hear), t.size(1280, 800, 1)); err != nil {
		return nil, err
	}
	return t, t.visit(page)
}

// visit goes to a page, in this tab.
func (t *tab) visit(page string) error {
	u, err := url.Parse(page)
	if err != nil {
		return err
	}
	t.mu.Lock()
	t.hosts = append(t.hosts, u.Host)
	t.mu.Unlock()
	if err := chromedp.Do(t.ctx, chromedp.Navigate(page)); err != nil {
		return fmt.Errorf("the page does not load: %w", err)
	}
	return t.run(probe)
}

// hear takes the browser's events; it must not ask the browser anything.
func (t *tab) hear(event any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	complain := func(format string, args ...any) {
		t.complaints = append(t.complaints, fmt.Sprintf(format, args...))
	}
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		t.requests++
		if u, err := url.Parse(e.Request.URL); err != nil || u.Scheme != "data" && !slices.Contains(t.hosts, u.Host) {
			complain("the page asks %s", e.Request.URL)
		}
	case *log.EventEntryAdded:
		if e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning {
			complain("the browser says %s: %s (%s)", e.Entry.Level, e.Entry.Text, e.Entry.URL)
		}
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning {
			var words []string
			for _, arg := range e.Args {
				words = append(words, string(arg.Value)+arg.Description)
			}
			complain("console.%s: %s", e.Type, strings.Join(words, " "))
		}
	case *runtime.EventExceptionThrown:
		complain("exception: %s", (&chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails}).Error())
	}
}

// quiet tells whether the page has been as it should: nothing on the console but what was provoked, no request to others.
func (t *tab) quiet(provoked ...string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	complaints := slices.DeleteFunc(slices.Clone(t.complaints), func(text string) bool {
		return slices.ContainsFunc(provoked, func(part string) bool { return strings.Contains(text, part) })
	})
	if len(complaints) > 0 {
		return fmt.Errorf("%d complaints:\n    %s", len(complaints), strings.Join(complaints, "\n    "))
	}
	if t.requests == 0 {
		return errors.New("no request was seen, so that none can be judged")
	}
	return nil
}

// size sets the window; scale is how many dots a pixel has.
func (t *tab) size(width, height int64, scale float64) error {
	return chromedp.Do(t.ctx, chromedp.EmulateViewport(width, height, chromedp.EmulateScale(scale)))
}

// prefer sets what the page asks the system for: light or dark.
func (t *tab) prefer(scheme string) error {
	_, err := chromedp.Call(t.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
	return err
}

// run carries out a script whose value nobody wants.
func (t *tab) run(script string) error {
	_, err := chromedp.Run(t.ctx, chromedp.Evaluate[chromedp.Void](script))
	return err
}

// ask gives the value of an expression; of a promise what it comes to.
func ask[T any](t *tab, expression string, args ...any) (T, error) {
	v, err := chromedp.Run(t.ctx, chromedp.Evaluate[T](fmt.Sprintf(expression, args...), chromedp.EvalAwaitPromise))
	if err != nil {
		return v, fmt.Errorf("%s: %w", expression, err)
	}
	return v, nil
}

// await waits until a condition holds, which may be a promise. Between two pages there is nobody to ask: that is no answer yet.
func (t *tab) await(what, condition string) error { return t.awaitFor(looks, what, condition) }

func (t *tab) awaitFor(looks int, what, condition string) error {
	var failed error
	for range looks {
		var holds bool
		if holds, failed = ask[bool](t, "(async () => { try { return !!await (%s) } catch { return false } })()", condition); holds {
			return nil
		}
		select {
		case <-time.After(lookEvery):
		case <-t.ctx.Done():
			return fmt.Errorf("%s: %w", what, context.Cause(t.ctx))
		}
	}
	return errors.Join(fmt.Errorf("%s: not within %d looks, one each %v: %s", what, looks, lookEvery, condition), failed)
}

// press clicks in the middle of an element with the mouse.
func (t *tab) press(selector string) error {
	at, err := ask[struct{ X, Y float64 }](t, "probe.center(%q)", selector)
	if err != nil {
		return err
	}
	return chromedp.Do(t.ctx, chromedp.MouseClickXY(at.X, at.Y))
}

// shoot keeps a picture of the whole page.
func (t *tab) shoot(name string) error {
	if t.bench.shots == "" {
		return nil
	}
	if err := t.run("scrollTo(0, 0)"); err != nil {
		return err
	}
	picture, err := chromedp.Run(t.ctx, chromedp.FullScreenshot(100))
	if err != nil {
		return fmt.Errorf("picture %s: %w", name, err)
	}
	return os.WriteFile(filepath.Join(t.bench.shots, name+".png"), picture, 0o644)
}

// accessible asks axe-core. What it calls minor or moderate is printed.
func (t *tab) accessible() error {
	if known, err := ask[bool](t, "'axe' in globalThis"); err != nil {
		return err
	} else if !known {
		if err := t.run(axe); err != nil {
			return fmt.Errorf("axe-core does not start: %w", err)
		}
	}
	faults, err := ask[[]struct {
		ID, Impact, Help string
		Where            []string
	}](t, "probe.faults()")
	if err != nil {
		return err
	}
	var errs []error
	for _, f := range faults {
		text := fmt.Sprintf("%s (%s): %s\n      %s", f.ID, f.Impact, f.Help, strings.Join(f.Where, "\n      "))
		if f.Impact == "serious" || f.Impact == "critical" {
			errs = append(errs, errors.New(text))
		} else {
			fmt.Println("    axe-core, less than serious:", text)
		}
	}
	return errors.Join(errs...)
}

// looks sees a page in all three ways, and keeps pictures of it.
func (t *tab) looks(name string) error {
	// The browser skips tables that are out of view, and the checks and pictures must include them.
	if err := t.run("document.querySelectorAll('.scroll').forEach(e => { e.style.contentVisibility = 'visible' })"); err != nil {
		return err
	}
	for _, way := range []struct {
		name, scheme  string
		width, height int64
		scale         float64
	}{{"light", "light", 1280, 800, 1}, {"dark", "dark", 1280, 800, 1}, {"phone", "light", 390, 844, 2}} {
		if err := errors.Join(t.size(way.width, way.height, way.scale), t.prefer(way.scheme)); err != nil {
			return err
		}
		if err := t.redrawn(); err != nil {
			return err
		}
		if err := t.accessible(); err != nil {
			return fmt.Errorf("%s, %s: %w", name, way.name, err)
		}
		if wide, err := ask[[]string](t, "probe.wide()"); err != nil || len(wide) > 0 {
			return errors.Join(err, fmt.Errorf("%s, %s: wider than the window: %v", name, way.name, wide))
		}
		if err := t.shoot(name + "-" + way.name); err != nil {
			return err
		}
	}
	return errors.Join(t.size(1280, 800, 1), t.prefer("light"))
}

// redrawn waits until a page that is drawn has been drawn anew, twice.
func (t *tab) redrawn() error {
	drawn, err := ask[int](t, "probe.drawn()")
	if err != nil || drawn == 0 {
		return err
	}
	return t.await("the page is drawn", fmt.Sprintf("probe.drawn() > %d", drawn+1))
}
