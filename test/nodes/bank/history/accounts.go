package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"railyard/actors/durable"
)

// overdraft is how far below zero a transfer may take an account.
const overdraft = 500

var errFunds = errors.New("insufficient funds")

// entry is one effect on an account.
type entry struct {
	// Op names the request that has caused it. A hold's later entries have the hold's.
	Op, What string
	// Other is the other account of a transfer.
	Other string
	// At is when the turn ran, and Due when a hold ends, in Unix microseconds.
	At, Due int64
}

// These are the values of entry.What. The first four are the effects of requests.
const (
	debited  = "debit"
	held     = "hold"
	amended  = "amend"
	closed   = "close"
	credited = "credit"
	released = "release"
	extended = "extend"
	canceled = "cancel"
)

// account is also the state of an archive, which has all that closings have deleted of the account with its name.
type account struct {
	Cents int
	Held  map[string]int // by the hold's Op
	Log   []entry
}

// place is the end of an account's log. It is zero for a new or closed account.
type place struct {
	Length int
	Last   entry
}

type (
	transfer struct {
		durable.For[account, place]
		Op, To string
		Cents  int
		Panic  bool
	}
	credit struct {
		durable.For[account, durable.None]
		Op, From string
		Cents    int
	}
	// newCredit is a credit that only the new release sends and handles.
	newCredit credit

	hold struct {
		durable.For[account, place]
		Op    string
		Cents int
		Time  time.Duration
	}
	release struct {
		durable.For[account, durable.None]
		Op    string
		Cents int
		Due   int64
	}
	// amend gives one of the holds a new end, or cancels it if Time is 0. Only the new release handles it.
	amend struct {
		durable.For[account, place]
		Op   string
		Time time.Duration
	}
	closing struct {
		durable.For[account, place]
		Op string
	}
	remains struct {
		durable.For[account, durable.None]
		Cents int
		Log   []entry
	}
	look struct{ durable.For[account, place] }
	dump struct{ durable.For[account, account] }
)

func (a *account) note(e entry) place {
	e.At = time.Now().UnixMicro()
	a.Log = append(a.Log, e)
	return a.place()
}

func (a *account) place() place {
	if len(a.Log) == 0 {
		return place{}
	}
	return place{len(a.Log), a.Log[len(a.Log)-1]}
}

type turn = durable.Turn[account]

// bank is one release of the application. Its handlers make their changes before they fail, on purpose.
type bank struct {
	accounts, archives *durable.Kind[account]
	isNew              bool
	// trouble may sleep, and may return a temporary error.
	trouble func() error
}

func newBank(isNew bool, keepKeys time.Duration, trouble func() error) *bank {
	b := &bank{accounts: durable.Define[account]("account"), archives: durable.Define[account]("archive"), isNew: isNew, trouble: trouble}
	b.accounts.Handle(b.transfer)
	b.accounts.Handle(b.credit)
	b.accounts.Handle(b.hold)
	b.accounts.Handle(b.release)
	b.accounts.Handle(b.close)
	if isNew {
		b.accounts.Handle(b.amend)
		b.accounts.Handle(func(t *turn, m newCredit) (durable.None, error) { return b.credit(t, credit(m)) })
	}
	if keepKeys > 0 {
		b.accounts.KeepKeys(keepKeys)
	}
	b.accounts.View(func(_ context.Context, a account, _ look) (place, error) { return a.place(), trouble() })
	b.archives.Handle(b.archive)
	for _, kind := range []*durable.Kind[account]{b.accounts, b.archives} {
		kind.View(func(_ context.Context, a account, _ dump) (account, error) { return a, nil })
	}
	return b
}

func (b *bank) transfer(t *turn, m transfer) (place, error) {
	t.State.Cents -= m.Cents
	if c := (credit{Op: m.Op, From: t.Identity, Cents: m.Cents}); b.isNew {
		t.Send(b.accounts, m.To, newCredit(c))
	} else {
		t.Send(b.accounts, m.To, c)
	}
	p := t.State.note(entry{Op: m.Op, What: debited, Other: m.To})
	if m.Panic {
		panic("planned")
	}
	if t.State.Cents < -overdraft {
		return p, fmt.Errorf("%w: %d cents are missing", errFunds, -overdraft-t.State.Cents)
	}
	return p, b.trouble()
}

func (b *bank) credit(t *turn, m credit) (durable.None, error) {
	t.State.Cents += m.Cents
	t.State.note(entry{Op: m.Op, What: credited, Other: m.From})
	return durable.None{}, b.trouble()
}

func (b *bank) hold(t *turn, m hold) (place, error) {
	if t.State.Held == nil {
		t.State.Held = make(map[string]int)
	}
	t.State.Cents -= m.Cents
	t.State.Held[m.Op] = m.Cents
	return t.State.note(entry{Op: m.Op, What: held, Due: remind(t, m.Op, m.Time)}), b.trouble()
}

func remind(t *turn, op string, after time.Duration) (due int64) {
	at := time.Now().Add(after)
	t.Remind(op, at, release{Op: op, Cents: t.State.Held[op], Due: at.UnixMicro()})
	return at.UnixMicro()
}

func (b *bank) release(t *turn, m release) (durable.None, error) {
	t.State.Cents += m.Cents
	delete(t.State.Held, m.Op)
	t.State.note(entry{Op: m.Op, What: released, Due: m.Due})
	return durable.None{}, b.trouble()
}

func (b *bank) amend(t *turn, m amend) (place, error) {
	switch ops := slices.Sorted(maps.Keys(t.State.Held)); {
	case len(ops) == 0:
	case m.Time > 0:
		t.State.note(entry{Op: ops[0], What: extended, Due: remind(t, ops[0], m.Time)})
	default:
		t.Cancel(ops[0])
		t.State.Cents += t.State.Held[ops[0]]
		delete(t.State.Held, ops[0])
		t.State.note(entry{Op: ops[0], What: canceled})
	}
	return t.State.note(entry{Op: m.Op, What: amended}), b.trouble()
}

// close relies on Delete to remove the holds' reminders.
func (b *bank) close(t *turn, m closing) (place, error) {
	for _, cents := range t.State.Held {
		t.State.Cents += cents
	}
	p := t.State.note(entry{Op: m.Op, What: closed})
	t.Send(b.archives, t.Identity, remains{Cents: t.State.Cents, Log: t.State.Log})
	t.Delete()
	return p, b.trouble()
}

func (b *bank) archive(t *turn, m remains) (durable.None, error) {
	t.State.Cents += m.Cents
	t.State.Log = append(t.State.Log, m.Log...)
	return durable.None{}, b.trouble()
}
