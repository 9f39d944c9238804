package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/chromedp/chromedp"
)

const (
	// looksOld holds if the title and the visible banner say since when there is no data, the figures are dim, and nothing moves.
	looksOld = `/^No data since \d\d:\d\d:\d\d/.test(document.title) &&
		/No data since \d/.test(document.querySelector('#state').textContent) &&
		(r => r.top >= 0 && r.bottom <= innerHeight)(document.querySelector('#state').getBoundingClientRect()) &&
		document.querySelector('#link').textContent !== 'live' && document.getAnimations().length === 0 &&
		[...document.querySelectorAll('.tile, .card:not(#state)')].every(e => getComputedStyle(e).opacity < 0.7) &&
		!document.body.textContent.includes('can be unplugged')`
	looksLive = `document.querySelector('#link').textContent === 'live' && !/No data/.test(document.title) &&
		getComputedStyle(document.querySelector('.tile')).opacity === '1'`

	otherToken = "fedcba9876543210"
	firstNIC   = "#nics tr:nth-child(1) button"
	secondNIC  = "#nics tr:nth-child(2) button"
)

// watched is the open page of node 0, which three peers call.
type watched struct {
	*site
	*tab
	server *program
	peers  []*program
}

// outages does to a node what operators and failures do, and reads its page.
func outages(s *site) error {
	var errs []error
	for _, outage := range []struct {
		name string
		do   func(*watched) error
	}{
		{"killed", (*watched).killed}, {"stopped", (*watched).stopped}, {"frozen", (*watched).frozen},
		{"behind a dropping firewall", (*watched).firewalled}, {"restarted with a new token", (*watched).newToken},
		{"restarted during a drain, and after one", (*watched).restartedInDrain}, {"drained by force", (*watched).forced},
		{"left by a peer", (*watched).leftByPeer},
	} {
		began := time.Now()
		if err := watch(s, outage.do); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", outage.name, err))
			continue
		}
		fmt.Printf("  ok %5.1f s  %s\n", time.Since(began).Seconds(), outage.name)
	}
	return errors.Join(errs...)
}

func watch(s *site, do func(*watched) error) (err error) {
	defer s.clear()
	w := &watched{site: s}
	if err := w.restart(); err != nil {
		return err
	}
	for i := 1; i <= 3; i++ {
		peer, err := s.node(i, "--calls", addressOf(0))
		if err != nil {
			return err
		}
		w.peers = append(w.peers, peer)
	}
	if w.tab, err = s.open(pageOf(0)); err != nil {
		return err
	}
	defer w.tab.close()
	return steps(w.says("#health", "3 peers, 6 of 6 rails up"), w.soon("cables move", "document.getAnimations().length > 0"),
		w.runs("scrollTo(0, 900)"), func() error { return do(w) },
		func() error { return w.quiet("Failed to load resource") })
}

func (w *watched) restart() (err error) {
	w.server, err = w.node(0)
	return err
}

func (w *watched) kill() error {
	w.server.kill()
	return nil
}

func (w *watched) old() error  { return w.soon("old data looks old", looksOld)() }
func (w *watched) live() error { return w.soon("the page recovers", looksLive)() }

// stayOld lasts for longer than the first retransmissions.
func (w *watched) stayOld() error {
	time.Sleep(15 * time.Second)
	return w.within(lookEvery, "the data stays old", looksOld)()
}

func (w *watched) killed() error  { return steps(w.kill, w.old, w.shootWindow, w.restart, w.live) }
func (w *watched) stopped() error { return steps(w.server.leave, w.old, w.restart, w.live) }
func (w *watched) frozen() error {
	return steps(w.server.freeze, w.old, w.stayOld, w.server.thaw, w.live)
}

// shootWindow keeps a picture of the scrolled window.
func (w *watched) shootWindow() error {
	picture, err := chromedp.Run(w.tab.ctx, chromedp.CaptureScreenshot())
	if err != nil || w.shots == "" {
		return err
	}
	return os.WriteFile(filepath.Join(w.shots, "no-data.png"), picture, 0o644)
}

func (w *watched) firewalled() error {
	const rules = "table inet page { chain in { type filter hook input priority 0; tcp dport %s drop; tcp sport %[1]s drop; }; }"
	if err := w.command("nft", fmt.Sprintf(rules, portOf(0))); err != nil {
		return err
	}
	err := errors.Join(steps(w.old, w.stayOld), w.command("nft", "delete table inet page"))
	return steps(func() error { return err }, w.live)
}

// newToken also signs in to a second node on the same host.
func (w *watched) newToken() error {
	start := func(node int, token string) func() error {
		return func() error { _, err := w.node(node, "--token", token); return err }
	}
	knock := func(token string) func() error { return func() error { return w.knock(token) } }
	visit := func(page string) func() error { return func() error { return w.visit(page) } }
	const red = "getComputedStyle(document.querySelector('#sign-in-error')).color !== getComputedStyle(document.body).color"
	return steps(w.kill, start(0, token), w.soon("the page asks for the token", asksForToken), w.old, w.shoots("token"),
		knock(otherToken), w.says("#sign-in-error", "Invalid token"), w.soon("that looks like an error", red), knock(token), w.live,
		start(4, otherToken), visit(pageOf(4)), knock(otherToken), w.live, visit(pageOf(0)+"login"), w.live)
}

func (w *watched) restartedInDrain() error {
	const advice = "#drain-result"
	// A frozen peer never confirms the drain. It takes force if the node has noticed by then.
	const drainAnyhow = `document.querySelector('` + secondNIC + `').click();
		setInterval(() => document.querySelector('#drain-force:not([hidden])')?.click(), 100)`
	return steps(w.presses(secondNIC), w.says(advice, "can be unplugged"), w.says("#state", "Warning[^]*1 NIC drained"),
		w.kill, w.old, w.restart, w.live, w.says(advice, "^All NICs are in service"), w.says("#health", "6 of 6"),
		w.peers[0].freeze, w.runs(drainAnyhow), w.says(advice, "Do not unplug it"),
		w.soon("the node says so too", "fetch('/api/state').then(r => r.json()).then(n => n.nics[1].in_use)"),
		w.kill, w.old, w.restart, w.live, w.says(advice, "^All NICs are in service"), w.says("#drain-error", "^$"))
}

func (w *watched) forced() error {
	const focus = "document.activeElement === document.querySelector(%q)"
	return steps(w.presses(secondNIC), w.says("#drain-result", "can be unplugged"), w.presses(firstNIC),
		w.says("#drain-error.alert", "last working path to 3 peers"), w.shoots("refused"), w.presses("#drain-force"),
		w.soon("the focus is at the NIC's button", focus, firstNIC), w.says("#state", "Critical[^]*2 NICs drained"), w.shoots("forced"),
		w.presses(firstNIC), w.presses(secondNIC), w.within(30*time.Second, "all is well", "/Healthy/.test(document.body.textContent)"))
}

func (w *watched) leftByPeer() error {
	const whole = `[...document.querySelectorAll('#peers td.id')].every(td => {
		const range = document.createRange(); range.selectNodeContents(td); return range.getClientRects().length === 1 })`
	const find = "{ const f = document.querySelector('#find'); f.value = 'nobody'; f.dispatchEvent(new Event('input')) }"
	return steps(w.runs("document.querySelector('#peers').scrollIntoView()"), w.says("#legend", addressOf(1)),
		w.soon("no address is broken", whole), w.peers[0].leave, w.says("#health", "2 peers"), w.redrawn, w.says("#legend", addressOf(1)),
		w.runs(find), w.says("#rails", "No peer or NIC matches"))
}

// deaths kills two of three members, one after the other, and reads the pages of the survivor and of a client.
func deaths(s *site) error {
	const client = 3
	for i := range client + 1 {
		if _, err := s.node(i, "--seed", addressOf(0), fmt.Sprint("--client=", i == client)); err != nil {
			return err
		}
	}
	t, err := s.open(pageOf(0))
	if err != nil {
		return err
	}
	const table = "probe.rows('#members').map(row => row[0].slice(-1) + ' ' + row[1]).sort().join() === %q"
	const says = "new RegExp(%q).test(document.querySelector('#state').textContent)" // a call that failed at the start shows for 10 s
	both := func(name, members, banner, calls string) func() error {
		at := func(node int, who string) func() error {
			return func() error {
				return steps(func() error { return t.visit(pageOf(node)) }, t.within(time.Minute, who+", "+name, table, members),
					t.within(time.Minute, who+"'s banner", says, banner), t.redrawn,
					func() error { return t.looks(name + "-" + who) })
			}
		}
		return func() error {
			return steps(at(0, "survivor"), at(client, "client"), t.says("[data-tile^=Calls]", calls))
		}
	}
	kill := func(node int) func() error { return func() error { s.nodes[node].kill(); return nil } }
	return steps(both("all-alive", "0 up,1 up,2 up", "Healthy", `answered[1-9].*p50`),
		kill(2), both("one-killed", "0 up,1 up,2 failed", "Warning[^]*7402. The quorum survives no further failure", `answered[1-9]`),
		kill(1), both("two-killed", "0 up, no quorum,1 silent,2 failed", "Critical[^]*No quorum", `answered0 /s\d+ /s not answered$`),
		func() error { return t.quiet() })
}
