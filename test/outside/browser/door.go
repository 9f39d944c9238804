package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

const token = "0123456789abcdef"

// door is a page that asks for a token: a wrong one is refused in words, the right one opens.
func door(ctx context.Context, b *bench) error {
	p, err := b.start(ctx, "page", "--real", "--peers", "2", "--rails", "2", "--token", token)
	if err != nil {
		return err
	}
	t, err := b.open(p.url)
	if err == nil {
		err = errors.Join(t.enters(), t.visit(p.url), t.drains(), t.quiet("status of 401", "status of 409"))
		t.close()
	}
	return errors.Join(err, p.leave())
}

func (t *tab) enters() error {
	if err := t.looks("door"); err != nil {
		return err
	}
	if err := t.knock("0000000000000000"); err != nil {
		return err
	}
	refused := "document.querySelector('[role=alert]').textContent.includes('Invalid token')"
	if err := t.await("a wrong token is refused", refused); err != nil {
		return err
	}
	if err := t.knock(token); err != nil {
		return err
	}
	opened := "document.querySelector('#health').textContent.includes('rails up')"
	spelledOut := `document.querySelector('#node-name').textContent === 'north\\u202e\\u009b'`
	return errors.Join(t.await("the right token opens", opened), t.await("controls in a name are spelled out", spelledOut))
}

// knock types a token and presses Enter.
func (t *tab) knock(token string) error {
	err := chromedp.Do(t.ctx, chromedp.Focus(chromedp.CSS("input[name=token]")), chromedp.KeyEvent(token), chromedp.KeyEvent(kb.Enter))
	if err != nil {
		return fmt.Errorf("the token cannot be typed: %w", err)
	}
	return nil
}

// drains takes both NICs out of service, which takes force for the second, and puts one back.
func (t *tab) drains() error {
	return steps(t.says(firstNIC, "Drain"), t.presses(firstNIC), t.says("#drain-result", "is drained"),
		t.presses(secondNIC), t.says("#drain-error", "last working path"), t.presses("#drain-force"), t.says("#state", "2 NICs drained"),
		t.presses(firstNIC), t.says("#nics tbody tr", "in service"), t.shoots("drain"))
}
