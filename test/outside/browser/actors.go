package main

import (
	"context"
	"errors"
)

// slowActor looks at a real node with 200 peers and 10,000 actors, of which one is stuck.
func slowActor(ctx context.Context, b *bench) error {
	p, err := b.start(ctx, "page", "--real", "--rails", "1", "--actors", "10000")
	if err != nil {
		return err
	}
	t, err := b.open(p.url)
	if err == nil {
		err = errors.Join(t.namesTheActor(), t.looks("actors"), t.findsPeers(), t.quiet())
		t.close()
	}
	return errors.Join(err, p.leave())
}

func (t *tab) namesTheActor() error {
	const named = `[...document.querySelectorAll('#problems a')].some(a =>
		/ledger<img src=x> is .* from peer-123/.test(a.textContent) && a.getBoundingClientRect().bottom < innerHeight)`
	const text = `document.querySelector('#restarts').textContent.includes('<script>') && !document.querySelector('main img, main script')`
	return errors.Join(
		t.await("the first screen names the actor and its peer", named), t.await("names and errors stay text", text),
		t.await("a refused call is counted", `/^prices<img src=x>.*,1,/.test(probe.rows('#overloads').join())`),
		t.await("the slow call is explained", `/peer-123.*at the target/.test(document.querySelector('#calls').textContent)`),
		t.size(390, 844, 2), t.await("so does a phone's first screen", named))
}

func (t *tab) findsPeers() error {
	const first = "document.querySelector('#peers td').textContent === "
	return errors.Join(
		t.await("peers are sorted by name", first+"'peer-000'"),
		t.run("document.querySelector('#peers th:last-child button').click()"), t.await("the busiest sender is first", first+"'peer-123'"),
		t.run("{ const f = document.querySelector('#peer-find'); f.value = 'peer-077'; f.dispatchEvent(new Event('input')) }"),
		t.await("a peer is found by its name", first+"'peer-077'"))
}

// switches uses the demo's two buttons for actors.
func (t *tourist) switches() error {
	const slow, problems = "document.querySelector('#slow-actor').click()", "document.querySelector('#problems').textContent"
	return errors.Join(
		t.run(slow), t.await("the slow actor is named", "/Actor ledger is .* from c/.test("+problems+")"),
		t.await("the slow call is explained", "/orders at c .* at the target/.test("+problems+")"), t.shoot("slow"),
		t.run(slow), t.run("document.querySelector('#restart-node').click()"),
		t.await("no call fails or runs twice",
			`/ 0 failed, 0 ran twice.*Restarts: 1/.test(document.querySelector('#service').textContent)`))
}
