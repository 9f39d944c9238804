package history

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"railyard/actors/durable"
)

// These are the values of Finding.Rule, in the order in which they are reported.
const (
	ruleOnce    = "exactly once"
	ruleRefusal = "refusals"
	ruleOrder   = "order"
	ruleFresh   = "fresh answers"
	ruleSoon    = "soon"
	ruleMoney   = "conservation"
)

// Finding is the first breach of a rule.
type Finding struct{ Rule, Text string }

// Error implements error.
func (f *Finding) Error() string { return f.Rule + ": " + f.Text }

// effect is an entry with its account, and the length of the account's whole log up to it.
type effect struct {
	entry
	account  string
	position int
}

// judge has a finished run.
type judge struct {
	*run
	books books
	// effects has that of each request, by its op.
	effects  map[string]effect
	findings map[string]error // by rule
}

func (r *run) judge(final books) error {
	j := &judge{run: r, books: final, effects: make(map[string]effect), findings: make(map[string]error)}
	sum := 0
	for _, name := range slices.Sorted(maps.Keys(final)) {
		sum += final[name].Cents
		j.collect(name)
		j.reminders(name)
		j.freshness(name)
	}
	if sum != 0 {
		j.find(ruleMoney, "the bank is off by %d cents", sum)
	}
	j.messages()
	j.requests()
	j.answers()
	var all []error
	for _, rule := range []string{ruleOnce, ruleRefusal, ruleOrder, ruleFresh, ruleSoon, ruleMoney} {
		all = append(all, j.findings[rule])
	}
	return errors.Join(all...)
}

func (j *judge) find(rule, format string, args ...any) {
	if j.findings[rule] == nil {
		j.findings[rule] = &Finding{rule, fmt.Sprintf(format, args...)}
	}
}

func clock(micros int64) string { return time.UnixMicro(micros).UTC().Format("15:04:05.000") }

func (e entry) String() string { return fmt.Sprintf("the %s of %s at %s", e.What, e.Op, clock(e.At)) }

// limit returns by when something must have happened that is due at a time.
func (j *judge) limit(due time.Time) time.Time {
	for _, storm := range j.storms {
		if !due.Add(soon).Before(storm.from) && due.Before(storm.to) {
			due = storm.to
		}
	}
	return due.Add(soon)
}

func (j *judge) inTime(e entry, due int64) {
	if e.At > j.limit(time.UnixMicro(due)).UnixMicro() {
		j.find(ruleSoon, "%v comes after work that was due at %s has waited too long", e, clock(due))
	}
}

// collect finds the effects of requests on an account.
func (j *judge) collect(name string) {
	log := j.books[name].Log
	for i, e := range log {
		j.count(e.What)
		if i > 0 && e.At < log[i-1].At {
			j.find(ruleOrder, "%s has %v after %v", name, e, log[i-1])
		}
		if !slices.Contains([]string{debited, held, amended, closed}, e.What) {
			continue
		}
		if first, twice := j.effects[e.Op]; twice {
			j.find(ruleOnce, "%s has %v, and again %v", name, first.entry, e)
		}
		j.effects[e.Op] = effect{e, name, i + 1}
	}
}

// reminders follows an account's holds. Each ends once: by its latest reminder, by a cancellation, or with the account.
func (j *judge) reminders(name string) {
	open := make(map[string]int64) // when each is due
	for _, e := range j.books[name].Log {
		for _, due := range open {
			j.inTime(e, due)
		}
		switch e.What {
		case held, extended:
			open[e.Op] = e.Due
		case canceled:
			delete(open, e.Op)
		case closed:
			clear(open)
		case released:
			if open[e.Op] != e.Due {
				j.find(ruleOnce, "%s has %v, whose reminder had run, or been replaced or removed", name, e)
			} else if e.At < e.Due {
				j.find(ruleSoon, "%s has %v, which is due only at %s", name, e, clock(e.Due))
			}
			delete(open, e.Op)
		}
	}
	for op, due := range open {
		j.find(ruleSoon, "the reminder of %s at %s, due at %s, has never run", op, name, clock(due))
	}
}

// messages compares what each account has sent to each with what that has got.
func (j *judge) messages() {
	type pair struct{ from, to string }
	sent, got := make(map[pair][]entry), make(map[string]entry)
	positions := make(map[string]int)
	for name, a := range j.books {
		for i, e := range a.Log {
			switch first, twice := got[e.Op]; {
			case e.What == debited:
				sent[pair{name, e.Other}] = append(sent[pair{name, e.Other}], e)
			case e.What != credited:
			case twice:
				j.find(ruleOnce, "%s has %v, and again %v", name, first, e)
			case j.effects[e.Op].Other != name:
				j.find(ruleOnce, "%s has %v, which nobody has sent to it", name, e)
			default:
				got[e.Op], positions[e.Op] = e, i
			}
		}
	}
	for p, debits := range sent {
		for i, debit := range debits {
			e, arrived := got[debit.Op]
			if !arrived {
				j.find(ruleOnce, "%v has never reached %s", debit, p.to)
				continue
			}
			j.inTime(e, debit.At)
			if i > 0 && positions[debit.Op] < positions[debits[i-1].Op] {
				j.find(ruleOrder, "from %s to %s, %v has overtaken that of %s", p.from, p.to, e, debits[i-1].Op)
			}
		}
	}
}

// requests compares each request's effect with what its calls were told.
func (j *judge) requests() {
	answers, owners := make(map[string]*call), make(map[string]string) // by op: the first answer; by key: the op that has it
	explained := make(map[string]bool)
	for _, c := range j.calls {
		if c.op == "" {
			continue
		}
		e, happened := j.effects[c.op]
		if c.mayHaveRun() && c.began.UnixMicro() <= e.At {
			explained[c.op] = true
		}
		switch {
		case c.err == nil && (e.entry != c.place.Last || e.account != c.account):
			j.find(ruleOnce, "a call was told of %v, which %s lacks", c.place.Last, c.account)
		case c.refused() && happened:
			j.find(ruleRefusal, "%s has %v, although it has answered: %v", c.account, e.entry, c.err)
		}
		if c.key != "" && (happened || c.answered() && !errors.Is(c.err, durable.ErrKeyReused)) {
			if owner := owners[c.key]; owner != "" && owner != c.op {
				j.find(ruleOnce, "%s and %s have both run with one key", owner, c.op)
			}
			owners[c.key] = c.op
		}
		if !c.answered() {
			continue
		}
		if first := answers[c.op]; first != nil && first.answer() != c.answer() {
			j.find(ruleOnce, "%s was answered with %v, and then with %v", c.op, first.answer(), c.answer())
		}
		answers[c.op] = c
	}
	for op, e := range j.effects {
		if !explained[op] {
			j.find(ruleRefusal, "%s has %v, although each call until then was told that it has not run", e.account, e.entry)
		}
	}
}

// answers checks that calls get one in time, and no error that the bank has not caused.
func (j *judge) answers() {
	ops := make(map[string]map[string]bool) // by key
	for _, c := range j.calls {
		if ops[c.key] == nil {
			ops[c.key] = make(map[string]bool)
		}
		ops[c.key][c.op] = true
	}
	for _, c := range j.calls {
		m, _ := c.message.(transfer)
		switch {
		case c.err == nil:
			j.count("answered")
		case errors.Is(c.err, errFunds), errors.Is(c.err, durable.ErrPanic) && m.Panic,
			errors.Is(c.err, durable.ErrKeyReused) && c.key != "" && len(ops[c.key]) > 1:
			j.count("refused")
		case c.refused():
			j.find(ruleRefusal, "%s has refused %+v without a cause: %v", c.account, c.message, c.err)
		case c.mayHaveRun():
			j.count("unknown")
		default:
			j.count("not run")
		}
		limit := j.limit(c.began)
		inStorm := slices.ContainsFunc(j.storms, func(p period) bool { return !c.ended.Before(p.from) && c.began.Before(p.to) })
		if c.ended.After(limit) || !c.answered() && !inStorm && c.ended.Before(c.began.Add(c.patience)) {
			j.find(ruleSoon, "a call of %s with %+v took from %s to %s: %v",
				c.account, c.message, clock(c.began.UnixMicro()), clock(c.ended.UnixMicro()), c.err)
		}
	}
}

// freshness checks that each answer of an account is from its log, and no older than any that a customer had before the request.
func (j *judge) freshness(name string) {
	positions := map[place][]int{{}: {0}} // a closed account looks the same each time
	length := 0
	for i, e := range j.books[name].Log {
		length++
		positions[place{length, e}] = []int{i + 1}
		if e.What == closed {
			length, positions[place{}] = 0, append(positions[place{}], i+1)
		}
	}
	type sighting struct{ tick, position int }
	var seen []sighting
	firstTicks := make(map[string]int) // by op: a repeated key gets the first call's answer
	for _, c := range j.calls {
		if firstTicks[c.op] == 0 || c.op == "" {
			firstTicks[c.op] = c.firstTick
		}
		if c.account != name || c.err != nil {
			continue
		}
		least := 0
		for _, s := range seen {
			if s.tick < firstTicks[c.op] {
				least = max(least, s.position)
			}
		}
		candidates := positions[c.place]
		switch i, _ := slices.BinarySearch(candidates, least); {
		case len(candidates) == 0:
			j.find(ruleFresh, "%s has shown %v as entry %d, which its log lacks", name, c.place.Last, c.place.Length)
		case i == len(candidates):
			j.find(ruleFresh, "at %s, %s has shown %d entries after a customer had seen %d",
				clock(c.ended.UnixMicro()), name, candidates[i-1], least)
		default:
			seen = append(seen, sighting{c.lastTick, candidates[i]})
		}
	}
}
