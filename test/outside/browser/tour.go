package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

const (
	// cable is the one that is pulled.
	cable = 1
	// share is the part of what all cables carry that the others must carry without it.
	share = 0.8
	// pace is what the load is set to, in MB/s: so little that a busy machine carries it over two cables as over three.
	pace = 10
	// means are taken so often until one is as wanted.
	means = 8
)

// tourist is on the demo's page.
type tourist struct {
	*tab
	before, without float64 // what was carried at that pace, with all cables and without one, in bytes a second
}

// tour is the demo as a newcomer sees it.
func tour(ctx context.Context, b *bench) error {
	demo, err := b.start(ctx, "railyard", "demo", "failover", "--page")
	if err != nil {
		return err
	}
	t, err := b.open(demo.url)
	if err == nil {
		err = (&tourist{tab: t}).all()
		t.close()
	}
	said, ended := demo.interrupt()
	if ended == nil && !strings.Contains(said, "all guarantees held") {
		ended = fmt.Errorf("the demo does not say at its end that all guarantees held:\n%s", said)
	}
	return errors.Join(err, ended)
}

// all are the steps; each has what it needs from those before it.
func (t *tourist) all() error {
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"the page opens, three cables carry", t.opens},
		{"the chart moves", t.moves},
		{"it looks well", func() error { return t.looks("demo") }},
		{"a slider changes the load", t.slides},
		{"a cable is cut with the mouse, and goes down", t.cut},
		{"the others carry what it carried", t.recovers},
		{"it looks well with a cable cut", func() error { return t.looks("cut") }},
		{"the cable is healed with the keyboard, and is back", t.heals},
		{"without it they carried as much as with it", t.compares},
		{"a slow actor is named, and a node restarts without a failed call", t.switches},
		{"a cut of all cables is among the failovers", t.cutsAll},
		{"nothing was lost or doubled", t.kept},
		{"nothing was said against the page", func() error { return t.quiet() }},
	} {
		began := time.Now()
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.name, errors.Join(err, t.shoot("failed")))
		}
		fmt.Printf("  ok %5.1f s  %s\n", time.Since(began).Seconds(), step.name)
	}
	return nil
}

func (t *tourist) opens() error {
	return t.await("three rails under load", "probe.rails().filter(r => r.state === 'up' && r.rate > 1e4).length === 3")
}

func (t *tourist) moves() error {
	return t.await("four pictures of the chart", "probe.pictures() >= 4")
}

func (t *tourist) cut() error {
	if err := t.press(fmt.Sprintf(`#picture .rail[data-rail="%d"] .hit`, cable)); err != nil {
		return err
	}
	return t.await("the cable goes dark", fmt.Sprintf("probe.rails()[%d].state === 'down'", cable))
}

func (t *tourist) recovers() error {
	var err error
	if t.without, err = t.carries(share * t.before); err != nil {
		return err
	}
	return t.await("the failover is in the log, with its gap",
		`/\d (ms|s)$/.test(document.querySelector('#failovers tbody tr').cells[3].textContent)`)
}

func (t *tourist) heals() error {
	script := fmt.Sprintf(`document.querySelector('#picture .rail[data-rail="%d"]').focus()`, cable)
	if err := errors.Join(t.run(script), chromedp.Do(t.ctx, chromedp.KeyEvent(kb.Enter))); err != nil {
		return err
	}
	return t.await("the cable carries again",
		fmt.Sprintf("['up', 'probation'].includes(probe.rails()[%d].state) && probe.rails()[%d].rate > 1e5", cable, cable))
}

func (t *tourist) cutsAll() error {
	const button = "[...document.querySelectorAll('button')].find(b => b.textContent === %q).click()"
	return steps(t.runs(fmt.Sprintf(button, "Cut all")), t.says("#failovers", "ongoing.*no answer on any rail"), t.shoots("all-cut"),
		t.runs(fmt.Sprintf(button, "Heal all")), t.says("#failovers", `\d m?s0 B[\d.]+ m?s127.*no answer on any rail`))
}

// slides sets the pace, and notes what is carried at it.
func (t *tourist) slides() error {
	if err := errors.Join(t.run("document.querySelector('#pace-puts').focus()"),
		chromedp.Do(t.ctx, chromedp.KeyEvent(kb.Home+strings.Repeat(kb.ArrowRight, pace)))); err != nil {
		return err
	}
	// The program's word counts, not the slider's.
	err := errors.Join(
		t.await("the program has another pace", fmt.Sprintf("probe.pace().then(p => p === %d)", pace*1_000_000)),
		t.await("what was faster is through", fmt.Sprintf("probe.carried(2).then(c => c < %d)", 2*pace*1_000_000)))
	if err != nil {
		return err
	}
	t.before, err = t.carries(pace * 1e6)
	return err
}

// carries takes means over some seconds until one is as wanted, in bytes a second, and gives the best.
func (t *tourist) carries(wanted float64) (best float64, err error) {
	for range means {
		now, err := ask[float64](t.tab, "probe.carried(4)")
		if best = max(best, now); err != nil || best >= wanted {
			return best, err
		}
	}
	return best, nil
}

// compares judges what was carried without the cable. A machine that has got other work meanwhile carries less in any case: then what all
// cables carry now is what counts.
func (t *tourist) compares() error {
	now, err := t.carries(t.before)
	if err != nil {
		return err
	}
	fmt.Printf("    %.1f MB/s with three cables, %.1f with two, %.1f with three again\n", t.before/1e6, t.without/1e6, now/1e6)
	if least := share * min(t.before, now); t.without < least || t.without == 0 {
		return fmt.Errorf("two cables carried %.1f MB/s, and %.1f is the least", t.without/1e6, least/1e6)
	}
	return nil
}

func (t *tourist) kept() error {
	for _, name := range []string{"lost", "doubled", "reordered", "corrupted", "late", "errors"} {
		n, err := ask[int](t.tab, "probe.promise(%q)", name)
		if err != nil {
			return err
		}
		if n != 0 {
			return fmt.Errorf("%s: %d", name, n)
		}
	}
	return nil
}
