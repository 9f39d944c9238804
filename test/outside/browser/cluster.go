package main

import (
	"context"
	"errors"
	"fmt"
)

// clusters looks at a member of a real cluster, at one with durable grains, and at a synthetic node with 50 members and no peers.
func clusters(ctx context.Context, b *bench) error {
	return errors.Join(
		b.look(ctx, (*tab).followsAMember, "--cluster"),
		b.look(ctx, (*tab).dropsAFailure, "--store"),
		b.look(ctx, (*tab).keepsMembersText, "--peers", "0", "--members", "50"))
}

// look runs a check on the page that test/outside/page serves with these arguments.
func (b *bench) look(ctx context.Context, check func(*tab, *program) error, args ...string) error {
	p, err := b.start(ctx, "page", args...)
	if err != nil {
		return err
	}
	t, err := b.open(p.url)
	if err == nil {
		err = errors.Join(check(t, p), t.quiet("(Service Unavailable) ("+p.url+"api/drop)"))
		t.close()
	}
	return errors.Join(err, p.leave())
}

// followsAMember sees a third member join, fall silent and be removed.
func (t *tab) followsAMember(p *program) error {
	const grains = `probe.rows('#grains').some(([kind, running, started, failed]) =>
		kind === 'cart<img src=x>' && running > 0 && started >= Number(running) && failed === '0')`
	const twoUp = "probe.rows('#members').map(row => row[1]).join() === 'up,up'"
	if err := errors.Join(t.await("two members are up", twoUp), t.await("grains are counted", grains), p.proceed()); err != nil {
		return err
	}
	const calls = "probe.rows('#outcomes').some(([kind, answered]) => kind === 'cart<img src=x>' && /\\([1-9]/.test(answered))"
	if err := t.await("calls are counted", calls); err != nil {
		return err
	}
	third, err := p.line()
	if err != nil {
		return err
	}
	joined := fmt.Sprintf("probe.rows('#members').some(([address, state]) => address === %q && state === 'up')", third)
	if err := errors.Join(t.await("the third member joins", joined), t.looks("cluster"), p.proceed()); err != nil {
		return err
	}
	silent := fmt.Sprintf(`/^%s,silent,yes,[\d.]+ s,.*\d\d:\d\d:\d\d$/.test(probe.rows('#members')[0].join())`, third)
	return errors.Join(
		t.await("the memory limit is in the unit of its setting", "document.body.textContent.includes('of 512 MiB')"),
		t.await("it falls silent, and is listed first", silent), t.shoot("cluster-silent"),
		t.await("it is removed, and stays in the table",
			"probe.rows('#members').map(row => row[1]).join() === 'failed,up,up' && "+
				"document.querySelector('#cluster-facts').textContent.includes('failed: 1')"),
		t.await("the two voters that are left survive no failure",
			"probe.rows('#members').map(row => row[2]).sort().join('|') === '|yes|yes, breaks a tie' && "+
				"document.querySelector('#cluster-facts').textContent.includes('further failures that it survives: 0')"))
}

func (t *tab) keepsMembersText(*program) error {
	const members = `probe.rows('#members').length === 50 && probe.rows('#members').slice(0, 2).map(row => row.slice(0, 2)).join() ===
		'<img src=x>\\u001b[2J\ufffd,silent,10.0.0.49:7400,leaving'`
	const kinds = `probe.rows('#grains').map(row => row.slice(0, 2)).join() === '<script>\\u202e\ufffd,1,<script>\\u202e\ufffd,2'`
	const topics = `probe.rows('#topics').join() === '2,30,400,<script>\\u202e\ufffd,5'`
	return errors.Join(
		t.await("addresses stay text", members), t.await("kinds stay text", kinds), t.await("topics stay text", topics),
		t.await("no markup is obeyed", "!document.querySelector('main img, main script')"),
		t.await("a node without peers is drawn", "probe.drawn() > 4"), t.looks("members"))
}

// proceed has the program take its next step.
func (p *program) proceed() error {
	_, err := fmt.Fprintln(p.in)
	return err
}
