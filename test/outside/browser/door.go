package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

const (
	token        = "0123456789abcdef"
	asksForToken = "document.activeElement.name === 'token' && document.activeElement.checkVisibility()"
)

// door is a page that asks for a token: a wrong one is refused in words, the right one opens.
func door(ctx context.Context, b *bench) error {
	p, err := b.start(ctx, "page", "--real", "--peers", "2", "--rails", "2", "--token", token)
	if err != nil {
		return err
	}
	t, err := b.open(p.url)
	if err == nil {
		err = errors.Join(t.enters(), t.keepsThePass(), t.visit(p.url), t.drains(), t.quiet("status of 401", "status of 409"))
		t.close()
	}
	return errors.Join(err, p.leave())
}

func (t *tab) enters() error {
	if err := errors.Join(t.await("the page asks for the token", asksForToken), t.looks("door")); err != nil {
		return err
	}
	if err := t.knock("0000000000000000"); err != nil {
		return err
	}
	refused := "document.querySelector('#sign-in-error').textContent.includes('Invalid token')"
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

// keepsThePass visits a server at another port of the host, which must get no credential, neither in a header nor by a script.
func (t *tab) keepsThePass() error {
	var leaked atomic.Bool
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Cookie")+r.Header.Get("Authorization")+r.Header.Get("Railyard-Pass") != "" {
			leaked.Store(true)
		}
		_, _ = io.WriteString(w, "<!doctype html><title>other</title>")
	}))
	defer other.Close()
	const empty = "document.title === 'other' && !document.cookie && !sessionStorage.length && !localStorage.length"
	if err := errors.Join(t.visit(other.URL), t.await("another port finds nothing stored", empty)); err != nil || !leaked.Load() {
		return err
	}
	return errors.New("another port of the host has received a credential")
}

// knock types a token and presses Enter.
func (t *tab) knock(token string) error {
	if err := t.await("the page has a field for the token", "document.querySelector('input[name=token]').checkVisibility()"); err != nil {
		return err
	}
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
