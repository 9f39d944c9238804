package durable

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"railyard/actors"
	"railyard/snapshot"
)

// This file tells the operator about the store, and about the work that keeps failing.

const (
	monitorEvery = 2 * time.Second
	// maxCounted bounds the failures of one kind that are read, and maxListed those that a snapshot has.
	maxCounted = 1000
	maxListed  = 100
	// orphanAfter is how long the work of a kind that no member runs is overdue before it counts as failing.
	orphanAfter = 10 * time.Second
)

// storedType finds the type at the start of a content.
var storedType = regexp.MustCompile(`^\{"Type":"([^"]*)"`)

// monitor implements actors.StoreMonitor.
type monitor struct {
	*host
	status atomic.Pointer[snapshot.Store]
	// refreshing admits one refresh at a time, so that an older reading never replaces a newer one.
	refreshing chan struct{}
}

func newMonitor(h *host) actors.StoreMonitor {
	m := &monitor{host: h, refreshing: make(chan struct{}, 1)}
	m.status.Store(&snapshot.Store{InUse: true})
	go func() {
		for sleep(h.life, monitorEvery) {
			m.refresh(h.life)
		}
	}()
	return m
}

// Status implements actors.StoreMonitor.
func (m *monitor) Status() snapshot.Store {
	s := *m.status.Load()
	if err := m.sharing.check(); err != nil && s.Unusable == "" {
		s.Unusable = err.Error()
	}
	s.Failures = slices.Clone(s.Failures)
	return s
}

func (m *monitor) refresh(ctx context.Context) {
	select {
	case m.refreshing <- struct{}{}:
		defer func() { <-m.refreshing }()
	case <-ctx.Done():
		return
	}
	before := m.status.Load()
	s := *before
	all, err := m.failing(ctx)
	switch {
	case ctx.Err() != nil:
		return
	case err != nil:
		s.Unusable = "the store is unreachable: " + textOf(err)
	default:
		s = snapshot.Store{InUse: true, Failing: len(all)}
		for _, w := range all[:min(len(all), maxListed)] {
			s.Failures = append(s.Failures, failureOf(w))
		}
	}
	m.status.Store(&s)
	m.log.storeState(before.Unusable, s.Unusable)
}

// failing returns the work that has failed, or whose kind no member runs, the oldest first.
func (m *monitor) failing(ctx context.Context) (all []work, _ error) {
	hosted, overdue := m.sharing.hosted(), millis(time.Now().Add(-orphanAfter))
	err := m.Store.do(ctx, "maintain", func(ctx context.Context, t tables) error {
		if err := t.read(ctx, []*query{{grain: membersOwner, wantsRow: true}}); err != nil { // it checks the format
			return err
		}
		kinds, err := t.kinds(ctx)
		for _, kind := range kinds {
			var found []work
			if slices.Contains(hosted, kind) || len(hosted) == 0 {
				found, err = t.troubled(ctx, kind, 0, maxCounted)
			} else if found, err = t.troubled(ctx, kind, overdue, maxCounted); len(found) > 0 {
				for i := range found {
					found[i].failure = "no member runs the kind " + kind
				}
				m.log.orphaned(kind, found[0])
			}
			if err != nil {
				return err
			}
			all = append(all, found...)
		}
		return err
	})
	slices.SortFunc(all, func(a, b work) int {
		return cmp.Or(cmp.Compare(cmp.Or(a.since, a.due), cmp.Or(b.since, b.due)), strings.Compare(a.name, b.name))
	})
	return all, err
}

func idOf(w work) string { return digestOf(w.grain + "\x00" + w.sender + "\x00" + w.name)[:12] }

func failureOf(w work) snapshot.Failure {
	f := snapshot.Failure{ID: idOf(w), Grain: w.grain, Sender: w.sender, Error: w.failure, Since: time.UnixMilli(cmp.Or(w.since, w.due))}
	if w.sender == "" {
		f.Reminder = w.name
	}
	if match := storedType.FindSubmatch(w.data); match != nil {
		f.Type = string(match[1])
	}
	return f
}

// ensureRow gives a grain an empty row, unless it has one.
func (m *monitor) ensureRow(ctx context.Context, grain string) error {
	q := &query{grain: grain, wantsRow: true, wantsData: true}
	if err := m.reads.doWithin(ctx, q, 0); err != nil || len(q.row.data) > 0 {
		return err
	}
	empty := row{version: q.row.version + 1, newest: q.row.newest, expires: m.keepUntil(q.row.newest), data: encodeOwn(new(record))}
	return m.commits.doWithin(ctx, &write{grain: grain, row: empty}, rowSize) // after a conflict, another writer has made one
}

// Drop implements actors.StoreMonitor. If it succeeds, the work never takes effect in the store.
func (m *monitor) Drop(ctx context.Context, id string) error {
	all, err := m.failing(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(w work) bool { return idOf(w) == id })
	if i < 0 {
		return fmt.Errorf("%w: %.20q", actors.ErrNotFailing, id)
	}
	if err := m.ensureRow(ctx, all[i].grain); err != nil {
		return err
	}
	dropped := false
	err = m.Store.do(ctx, "maintain", func(ctx context.Context, t tables) (err error) {
		dropped, err = t.drop(ctx, all[i])
		return err
	})
	if err != nil || !dropped {
		return cmp.Or(err, actors.ErrNotFailing)
	}
	m.log.dropped(all[i])
	m.refresh(ctx)
	return nil
}
