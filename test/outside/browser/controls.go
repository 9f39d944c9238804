package main

import (
	"context"
	"errors"
	"fmt"
)

// controls uses Find, the pager and the browser's Back button, on pages with synthetic peers.
func controls(ctx context.Context, b *bench) error {
	on := func(play func(*tab) error, args ...string) func() error {
		return func() error {
			p, err := b.start(ctx, "page", append([]string{"--peers", "26", "--rails", "4"}, args...)...)
			if err != nil {
				return err
			}
			t, err := b.open(p.url)
			if err == nil {
				err = errors.Join(play(t), t.quiet("status of 401"))
				t.close()
			}
			return errors.Join(err, p.leave())
		}
	}
	return playAll(
		scene{"each grouping of the chart follows Find", on((*tab).chartFollowsFind)},
		scene{"the pager goes back by the same pages, and keeps the focus", on((*tab).turnsPages)},
		scene{"a peer that fails keeps its place", on((*tab).keepsPlaces)},
		scene{"Back after a wrong token shows a page", on((*tab).goesBack, "--token", token)},
	)
}

// types returns a step that replaces the text of a field.
func (t *tab) types(selector, text string) func() error {
	const script = "{ const f = document.querySelector(%q); f.value = %q; f.dispatchEvent(new Event('input')) }"
	return t.runs(fmt.Sprintf(script, selector, text))
}

func (t *tab) chartFollowsFind() error {
	const legend = "[...document.querySelectorAll('#legend li')].map(li => li.textContent.split('  ')[0]).join() === %q"
	shows := func(group, want string) func() error {
		const choose = "{ const g = document.querySelector('#group'); g.value = %q; g.dispatchEvent(new Event('change')) }"
		return func() error {
			return steps(t.runs(fmt.Sprintf(choose, group)), t.soon("the groups by "+group, legend, want))
		}
	}
	return steps(t.types("#find", "node-012"), shows("peer", "node-012"), t.types("#find", "10.2.0.1:"), shows("local", "10.2.0.1"),
		t.types("#find", "nobody"), shows("", ""))
}

func (t *tab) turnsPages() error {
	const focus = "document.activeElement.id === %q"
	at := func(page string) func() error { return t.says("#where", "^"+page+" of 26") }
	if err := steps(at("1 to 10"), t.presses("#after"), at("11 to 20"), t.presses("#after"), at("21 to 26"), t.redrawn); err != nil {
		return err
	}
	return errors.Join(t.soon("the focus stays on the last page", focus, "after")(),
		steps(t.presses("#before"), at("11 to 20"), t.presses("#before"), at("1 to 10"), t.redrawn,
			t.soon("and on the first", focus, "before")))
}

// keepsPlaces fails a rail of the last peer of the first page, in the stream that the page reads.
func (t *tab) keepsPlaces() error {
	const script = `{
		const parse = JSON.parse;
		JSON.parse = text => {
			const value = parse(text);
			const peer = value.endpoints?.find(e => e.name === 'node-009');
			if (peer) peer.rails[0].state = 'down';
			return value;
		};
	}`
	const order = "probe.rows('#rails').map(row => row[0]).join()"
	return steps(t.says("#rails", "node-009"), t.runs("globalThis.before = "+order), t.runs(script), t.says("#rails", "node-0090down"),
		t.soon("the peers keep their order", order+" === before"))
}

func (t *tab) goesBack() error {
	knock := func(token string) func() error { return func() error { return t.knock(token) } }
	return steps(t.runs("history.pushState(null, '', '#main')"), knock("0000000000000000"),
		t.says("body", "Invalid token"), knock(token), t.says("#health", "26 peers"), t.runs("history.back()"), lasts(2*lookEvery),
		t.soon("the dashboard is still there", "/26 peers/.test(document.querySelector('#health').textContent) && !location.hash"))
}
