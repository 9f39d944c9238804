package main

import (
	"errors"
	"fmt"
	"time"
)

// scene is one thing that an operator tries, from a fresh start.
type scene struct {
	name string
	play func() error
}

// playAll plays each scene, also after one has failed.
func playAll(scenes ...scene) error {
	var errs []error
	for _, s := range scenes {
		began, result := time.Now(), "ok"
		if err := s.play(); err != nil {
			errs, result = append(errs, fmt.Errorf("%s: %w", s.name, err)), "FAILED"
		}
		fmt.Printf("  %s %5.1f s  %s\n", result, time.Since(began).Seconds(), s.name)
	}
	return errors.Join(errs...)
}

// troubles reads the page of a node whose trouble is easy to miss: it is busy, its calls fail at once, or its peer is long gone.
func troubles(s *site) error {
	kill := func(p *program) error { p.kill(); return nil }
	return playAll(
		scene{"a node with slow snapshots is frozen", func() error { return s.busyNodeEnds((*program).freeze, 10*time.Second) }},
		scene{"a node with slow snapshots is killed", func() error { return s.busyNodeEnds(kill, 4*time.Second) }},
		scene{"calls go to a missing actor", func() error { return s.missingActor("ask") }},
		scene{"futures go to a missing actor", func() error { return s.missingActor("future") }},
		scene{"named peers are killed", s.killedPeers},
	)
}

// stage starts node i with the arguments args[i], and plays on the page of node 0.
func (s *site) stage(play func(*tab) error, args ...[]string) error {
	defer s.clear()
	for i := range args {
		if _, err := s.node(i, args[i]...); err != nil {
			return err
		}
	}
	t, err := s.open(pageOf(0))
	if err != nil {
		return err
	}
	defer t.close()
	return steps(func() error { return play(t) }, func() error { return t.quiet("Failed to load resource") })
}

// busyNodeEnds ends the node just after a snapshot, when the next is five seconds away.
func (s *site) busyNodeEnds(end func(*program) error, limit time.Duration) error {
	const staysLive = `globalThis.flickered = false;
		new MutationObserver(() => { flickered = true }).observe(document.querySelector('#link'), {childList: true})`
	const snapshotArrives = `new Promise(done =>
		new MutationObserver(() => done(true)).observe(document.querySelector('#node-facts'), {childList: true}))`
	return s.stage(func(t *tab) error {
		return steps(t.within(time.Minute, "the peer is there", "/2 of 2 rails up/.test(document.querySelector('#health').textContent)"),
			t.presses(secondNIC), t.within(time.Minute, "the NIC is drained", "document.body.textContent.includes('can be unplugged')"),
			t.runs(staysLive), t.soon("a snapshot arrives", snapshotArrives), t.soon("a slow node counts as live", "!flickered"),
			func() error { return end(s.nodes[0]) }, t.within(limit, "old data looks old", looksOld))
	}, []string{"--slow"}, []string{"--calls", addressOf(0)})
}

func (s *site) missingActor(by string) error {
	const counted = "probe.rows('#calls').some(row => row[0] === 'store' && parseInt(row[4]) > 0)"
	return s.stage(func(t *tab) error {
		return errors.Join(t.says("#state", "^\\s*Warning[^]*no answer.*missing<img src=x>")(),
			t.soon("the peer has unanswered calls", counted)(),
			t.soon("the actor's name stays text", "!document.querySelector('main img')")())
	}, []string{"--calls", addressOf(1), "--missing", by}, []string{"--name", "store"})
}

// killedPeers kills a peer that the node keeps calling, and one that it does not call. Their names must outlast a reload.
func (s *site) killedPeers() error {
	const sessionsEnded = "fetch('/api/state').then(r => r.json()).then(n => n.lost_peers.length === 2)"
	const named = "(rows => rows.length > 1 && rows.every(row => ['', 'store', 'shop'].includes(row[2])))(probe.rows(%q))"
	return s.stage(func(t *tab) error {
		finds := func(name string) func() error {
			return func() error {
				return steps(t.types("#peer-find", name), t.says("#peers tbody", "^"+name+"127"),
					t.types("#find", name), t.says("#picture", name))
			}
		}
		err := steps(t.says("#health", "2 peers, 4 of 4 rails up"), func() error { s.nodes[1].kill(); s.nodes[2].kill(); return nil },
			t.within(2*time.Minute, "both sessions end", sessionsEnded), func() error { return t.visit(pageOf(0)) })
		if err != nil {
			return err
		}
		return errors.Join(steps(finds("store"), finds("shop"),
			func() error { return t.looks("lost-peer") }), t.says("#state", "without a goodbye.*: store")(),
			t.soon("old failovers have the names", named, "#failovers")(), t.soon("old events have the names", named, "#events")())
	}, []string{"--calls", addressOf(1)}, []string{"--name", "store"}, []string{"--name", "shop", "--calls", addressOf(0)})
}
