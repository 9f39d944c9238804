package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/chromedp/chromedp"
)

// stand is a demo under a light load, and its open page.
type stand struct {
	*tab
	demo *program
}

// cuts combines the demo's buttons, and compares what its page says with what was done.
func cuts(ctx context.Context, b *bench) error {
	in := func(play func(*stand) error) func() error { return func() error { return atStand(ctx, b, play) } }
	return playAll(
		scene{"all cables are cut, and one is healed before the others", in((*stand).healedInTurn)},
		scene{"all cables are cut during a flap", in((*stand).cutInFlap)},
		scene{"all cables are cut while one is down", in((*stand).cutTwice)},
		scene{"a drained cable is cut", in((*stand).cutDrained)},
		scene{"cables are cut without load", in((*stand).cutIdle)},
		scene{"a cable is cut beside a slow actor", in((*stand).nothingMoves)},
		scene{"a button is pressed after the demo has ended", in((*stand).ended)},
	)
}

func atStand(ctx context.Context, b *bench, play func(*stand) error) (err error) {
	s := &stand{}
	if s.demo, err = b.start(ctx, "railyard", "demo", "failover", "--page"); err != nil {
		return err
	}
	defer s.demo.kill()
	if s.tab, err = b.open(s.demo.url); err != nil {
		return errors.Join(err, s.end())
	}
	defer s.close()
	err = steps(s.orders("pace 1000 5MB/s"), s.allUp, func() error { return play(s) })
	return errors.Join(err, s.end(), s.quiet("Failed to load resource"))
}

// end stops the demo if it still runs. It fails if the demo reports a broken guarantee.
func (s *stand) end() error {
	if s.demo.cmd.ProcessState != nil {
		return nil
	}
	_, err := s.demo.interrupt()
	return err
}

// orders returns a step that sends a command for which the panel has no single button.
func (s *stand) orders(command string) func() error {
	return s.soon(command, "fetch('/panel/demo', {method: 'POST', body: %q}).then(r => r.status === %d)", command, http.StatusNoContent)
}

func (s *stand) clicks(label string) func() error {
	return s.soon("there is a button "+label,
		"([...document.querySelectorAll('button')].find(b => b.textContent.startsWith(%q)).click(), true)", label)
}

func (s *stand) allUp() error {
	return s.await("all rails are up", "probe.rails().filter(r => r.state === 'up').length === 3")
}

func (s *stand) isDown(rail int) func() error {
	return s.within(time.Minute, "the rail is down", "!['up', 'probation'].includes(probe.rails()[%d].state)", rail)
}

// records returns a step that waits for a line of the list of cuts, and then checks that line.
func (s *stand) records(cut, pattern string) func() error {
	const line = `[...document.querySelectorAll('[aria-label="Cuts so far"] li')].map(li => li.textContent).find(t => t.startsWith(%q))`
	return func() error {
		if err := s.within(time.Minute, cut+" is on record", line, cut)(); err != nil {
			return err
		}
		text, err := ask[string](s.tab, line, cut)
		if err == nil && !regexp.MustCompile(pattern).MatchString(text) {
			err = fmt.Errorf("%q does not match %q", text, pattern)
		}
		return err
	}
}

func lasts(d time.Duration) func() error { return func() error { time.Sleep(d); return nil } }

// healedInTurn expects the same three rows during the outage and after it, each with at least the time for which its cable was cut.
func (s *stand) healedInTurn() error {
	const (
		rows   = "probe.rows('#failovers').slice(0, 3)"
		stamps = rows + ".map(row => row[0] + ' ' + row[1]).sort().join()"
		open   = rows + ".filter(row => row[5] === 'ongoing').map(row => row[1]).sort().join() === %q"
		long   = rows + `.every(row => / s$/.test(row[5]) && parseFloat(row[5]) >= (row[1] === '1' ? 6 : 10))`
	)
	return steps(s.clicks("Cut all"), s.within(20*time.Second, "each rail has a row", open, "0,1,2"), s.runs("globalThis.atCut = "+stamps),
		lasts(6*time.Second), s.clicks("Heal 1"), s.within(time.Minute, "two rails stay down", open, "0,2"), lasts(4*time.Second),
		s.clicks("Heal all"), s.allUp, s.soon("the rows keep their rails and times", stamps+" === atCut"),
		s.soon("each downtime begins at the cut", long), s.shoots("healed-in-turn"))
}

// cutInFlap accepts both truths, since the rail may reconnect between the end of the flap and the cut.
func (s *stand) cutInFlap() error {
	return steps(s.orders("flap 0 1 30s"), s.isDown(0), s.clicks("Cut all"), s.isDown(1), s.clicks("Heal all"),
		s.records("Cable 0, blackhole", "(already down|detected within).*rejoined"), s.records("Cable 0, flap", "detected.*cut again"))
}

func (s *stand) cutTwice() error {
	return steps(s.orders("cut 0 reset"), s.isDown(0), s.clicks("Cut all"), s.isDown(1), s.clicks("Heal all"),
		s.records("Cable 0, blackhole", "already down.*rejoined"))
}

func (s *stand) cutDrained() error {
	return steps(s.presses(secondNIC), s.says("#drain-result", "can be unplugged"), s.clicks("Cut 1"), s.isDown(1), s.clicks("Heal 1"),
		s.records("Cable 1", "detected within.*rejoined"))
}

// cutIdle expects a stall of less than half the cut. After a cut of all cables, each rail rejoins although it gets nothing to carry.
func (s *stand) cutIdle() error {
	return steps(s.orders("pace 0 0"), s.clicks("Cut 1"), s.isDown(1), lasts(6*time.Second), s.clicks("Heal 1"),
		s.records("Cable 1", `longest stall ([\d.]+ ms|<10 ms|[12]\.\d s) .*rejoined`), s.allUp,
		s.clicks("Cut all"), s.isDown(0), s.isDown(2), s.clicks("Heal all"),
		s.records("Cable 0", "rejoined"), s.records("Cable 2", "rejoined"))
}

// nothingMoves keeps the pointer where it has clicked, in a window that is not scrolled and also shows the banner.
func (s *stand) nothingMoves() error {
	const (
		cable  = `#picture .rail[data-rail="1"][aria-label*=" to b,"]`
		places = `[...document.querySelectorAll('#picture .hit')].map(e => e.getBoundingClientRect().top)`
		still  = `(now => now.length === before.length && now.every((top, i) => Math.abs(top - before[i]) <= 2))(` + places + `)`
		watch  = `globalThis.before = ` + places + `; globalThis.moved = false;
			new MutationObserver(() => { moved ||= !` + still + ` }).observe(document.documentElement, {attributes: true})`
	)
	var at struct{ X, Y float64 }
	point := func() (err error) {
		at, err = ask[struct{ X, Y float64 }](s.tab, "(r => ({x: r.x + r.width / 2, y: r.y + r.height / 2}))(document.querySelector(%q)"+
			".getBoundingClientRect())", cable+" .hit")
		return errors.Join(err, chromedp.Do(s.ctx, chromedp.MouseEvent("mouseMoved", at.X, at.Y)))
	}
	click := func() error { return chromedp.Do(s.ctx, chromedp.MouseClickXY(at.X, at.Y)) }
	state := func(want string) func() error {
		return s.within(time.Minute, "the cable is "+want, "document.querySelector(%q).dataset.state === %q", cable, want)
	}
	return steps(func() error { return s.size(1280, 1200, 1) }, s.clicks("Slow down"), s.says("#state", "Actor ledger is"),
		s.within(time.Minute, "the slow call is named", "/A call to actor orders/.test(document.querySelector('#state').textContent)"),
		s.redrawn, point, s.runs(watch), click, state("down"), s.says("#state", "Rail 1 to b"), s.redrawn,
		s.soon("nothing moves at the cut", "!moved"), click, state("up"), s.records("Cable 1", "rejoined"), s.orders("actor fast"),
		s.within(time.Minute, "all is well", "/Healthy/.test(document.querySelector('#state').textContent)"), s.redrawn,
		s.soon("nothing moves when the banner shrinks", "!moved"))
}

func (s *stand) ended() error {
	return steps(s.end, s.clicks("Cut all"), s.says("#panels [role=alert]", "The node has ended"))
}
