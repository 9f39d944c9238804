package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// A batch reads what its requests need, runs their turns, and ends with a version check. No answer leaves before that.

const (
	// maxBatch bounds the requests of a batch, and the grains of a transaction and of a poll.
	maxBatch = 256
	// batchTime is after how long a batch begins no further turn, so that slow handlers do not hold up each other's answers.
	batchTime = 100 * time.Millisecond
	// workTime limits the handler of a message or a reminder.
	workTime = 30 * time.Second
	// retryAfter is the pause after a message or a reminder has failed.
	retryAfter = 5 * time.Second
	// maxUndelivered is how many of a grain's messages may wait before its calls do, if they send more.
	maxUndelivered = 1024
	// rowSize is what each row of a write counts beside its data.
	rowSize = 256
)

var (
	errConflict    = errors.New("the grain has been changed elsewhere")
	errLate        = errors.New("the caller's deadline has passed before the turn")
	errUndelivered = fmt.Errorf("%d of the grain's messages are undelivered", maxUndelivered)
)

// record is the data of a grain's row.
type record struct {
	// State is empty if the grain is new or deleted.
	State rawJSON
	// Keys is set if the grain may have receipts of keys, and Pinned if one of them may never expire.
	Keys, Pinned bool
	// Sent is the number of its last message. Undelivered is no less than how many are in the store.
	Sent        int64
	Undelivered int
}

// stored is a grain's row.
type stored struct {
	version, newest int64
	record
}

// kept is the data of a receipt. The receipt of a key also has the digest of its message, and from when the key is forgotten, if ever.
type kept struct {
	Outcome outcome
	Digest  string
	Until   int64
}

// batch belongs to its activation's goroutine.
type batch struct {
	*activation
	requests []queued
	workBy   int64

	// answers has one for each of the first requests. The others are left to the next batch, as is the work up to leftBy.
	answers []answer
	leftBy  int64

	began time.Time
	// now is the grain after the turns so far, and found is what has been read for them.
	now   stored
	found *query
	// loaded means that the row was read after all requests had arrived, which is a version check too.
	loaded bool
	changes
}

func (b *batch) run() {
	err := b.sharing.check()
	if err == nil {
		err = b.read()
	}
	if err != nil {
		b.fail(len(b.requests), again(err))
		return
	}
	b.began = time.Now()
	b.runWork()
	for b.began = time.Now(); len(b.answers) < len(b.requests) && (len(b.answers) == 0 || b.hasRoom()); {
		b.answers = append(b.answers, b.answer(&b.requests[len(b.answers)]))
	}
	if err := b.finish(); err != nil {
		b.fail(len(b.answers), answer{Again: textsOf(err), Unsure: b.dirty && !errors.Is(err, errConflict)})
		if errors.Is(err, errConflict) && b.workBy != 0 {
			b.leftBy = b.workBy
		}
	}
}

// fail has the callers try again. A waker does so for the work.
func (b *batch) fail(requests int, a answer) {
	b.stored, b.leftBy = nil, 0
	b.answers = slices.Repeat([]answer{a}, requests)
}

func (b *batch) hasRoom() bool { return b.size < maxTurn && time.Since(b.began) < batchTime }

// mayHaveReceipt reports whether a call must be looked up. One that is younger than all receipts has none, unless it has a key.
func (b *batch) mayHaveReceipt(r *request) bool {
	return r.ID != "" && !b.kind.handlers[r.Type].view && (b.stored == nil || r.Born <= b.stored.newest || r.Keyed && b.stored.Keys)
}

func (b *batch) read() error {
	q := &query{grain: b.name, wantsRow: b.stored == nil, wantsData: true}
	if b.workBy != 0 {
		q.workBy = max(b.workBy, millis(time.Now()))
	}
	for i := range b.requests {
		if r := &b.requests[i].request; b.mayHaveReceipt(r) && (r.Keyed || b.stored != nil) {
			q.ids = append(q.ids, r.ID)
		}
	}
	q.wantsUndelivered = b.stored != nil && b.stored.Undelivered >= maxUndelivered/2
	if q.wantsRow || q.ids != nil || q.workBy != 0 || q.wantsUndelivered {
		if err := b.reads.do(q, 0); err != nil {
			return fmt.Errorf("reading the store: %w", err)
		}
	}
	if b.found = q; q.wantsRow {
		if err := b.load(); err != nil {
			return err
		}
	}
	if b.now = *b.stored; q.wantsUndelivered {
		b.now.Undelivered = q.undelivered
	}
	return nil
}

// load takes the row, and reads what only that shows to be needed.
func (b *batch) load() error {
	s := &stored{version: b.found.row.version, newest: b.found.row.newest}
	if err := decode(b.found.row.data, &s.record); err != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	b.stored, b.loaded = s, true
	q := &query{grain: b.name, ids: b.found.ids, wantsUndelivered: s.Undelivered >= maxUndelivered/2}
	for i := range b.requests {
		if r := &b.requests[i].request; b.mayHaveReceipt(r) && !r.Keyed {
			q.ids = append(q.ids, r.ID)
		}
	}
	if len(q.ids) == len(b.found.ids) && !q.wantsUndelivered {
		return nil
	}
	if err := b.reads.do(q, 0); err != nil {
		return fmt.Errorf("reading the store: %w", err)
	}
	q.work, q.workBy, q.moreWork = b.found.work, b.found.workBy, b.found.moreWork
	b.found = q
	return nil
}

// answer handles a request. A handler's error gets a receipt too, or a late copy of a refused call could succeed.
func (b *batch) answer(q *queued) answer {
	if q.ID == "" {
		return answer{}
	}
	view, digest := b.kind.handlers[q.Type].view, ""
	if q.Keyed {
		digest = digestOf(q.Type + " " + string(q.Body))
	}
	if !view {
		if a, known := b.earlierAnswer(&q.request, digest); known {
			return a
		}
	}
	ctx := b.Tracing.Extract(b.ctx, q.header)
	if !q.deadline.IsZero() {
		if !time.Now().Before(q.deadline) {
			return again(errLate)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, q.deadline)
		defer cancel()
	}
	result := b.turn(ctx, content{q.Type, q.Body})
	switch {
	case isTemporary(result.err):
		return again(result.err)
	case result.err == nil && len(result.letters) > 0 && b.now.Undelivered >= maxUndelivered:
		return again(errUndelivered)
	}
	o := outcome{Reply: result.reply, Errors: textsOf(result.err)}
	if !view {
		b.addReceipt(&q.request, kept{Outcome: o, Digest: digest})
		b.apply(result)
	}
	return answer{Outcome: o}
}

// earlierAnswer reports whether a call must not run, because it has or may have.
func (b *batch) earlierAnswer(r *request, digest string) (a answer, known bool) {
	first, found := b.receipts[r.ID]
	if !found && b.mayHaveReceipt(r) {
		first, found = b.found.receipts[r.ID]
	}
	var k kept
	if err := decode(first.data, &k); err != nil {
		return again(fmt.Errorf("%w: %w", errUnreadable, err)), true
	}
	switch {
	case !found || k.Until != 0 && r.Born/1000 > k.Until:
		return answer{Floor: b.found.floor}, b.mayHaveReceipt(r) && r.Born <= b.found.floor
	case k.Digest != digest:
		return answer{Outcome: outcome{Errors: textsOf(ErrKeyReused)}}, true
	}
	return answer{Outcome: k.Outcome}, true
}

// result is what a turn would commit, unless it has an error.
type result struct {
	*turn
	state, reply []byte
	view         bool
	err          error
}

// turn runs a handler.
func (b *batch) turn(ctx context.Context, c content) (r result) {
	r.turn = &turn{ctx: ctx, node: b.node, kind: b.kind, identity: b.name[len(b.kind.name)+1:]}
	h, exists := b.kind.handlers[c.Type]
	if !exists {
		r.err = Temporary(b.kind.noHandler(c.Type)) // a newer member may have it
		return r
	}
	defer func() {
		if value := recover(); value != nil {
			r.err = fmt.Errorf("%w: %v", ErrPanic, value)
			b.log.panicked(b.name, value, debug.Stack)
		}
		if r.err = cmp.Or(r.err, r.mistake); r.err != nil {
			r.reply = nil
		}
		if r.err != nil && ctx.Err() != nil {
			r.err = Temporary(r.err)
		}
	}()
	r.view = h.view
	r.state, r.reply, r.err = h.run(r.turn, b.now.State, c.Body)
	textsOf(r.err) // an error's methods are the application's code too, and panic if it is a nil pointer
	return r
}

// runWork runs the messages and reminders that have been read, the earliest first, but each sender's in their order.
func (b *batch) runWork() {
	handled, stuck := make(map[string]string), make(map[string]bool) // by sender: the name of the last message
	list := inOrder(b.found.work)
	if b.found.moreWork {
		b.leftBy = b.workBy
	}
	for i, w := range list {
		switch {
		case i > 0 && !b.hasRoom():
			b.leftBy = b.workBy
			return
		case w.sender == "" && (b.replaces(w.name) || w.due > millis(b.began)), stuck[w.sender]:
		case w.previous != handled[w.sender]:
			stuck[w.sender] = true
			b.addFailure(failure{sender: w.sender})
		case b.handle(w):
			if w.sender != "" {
				handled[w.sender] = w.name
			}
		default:
			stuck[w.sender] = w.sender != ""
		}
	}
}

// inOrder sorts the messages of each sender within the places that they have in a list.
func inOrder(list []work) []work {
	bySender := make(map[string][]work)
	for _, w := range list {
		bySender[w.sender] = append(bySender[w.sender], w)
	}
	for sender, own := range bySender {
		if sender != "" {
			slices.SortFunc(own, func(a, b work) int { return strings.Compare(a.name, b.name) })
		}
	}
	sorted := make([]work, len(list))
	for i, w := range list {
		sorted[i], bySender[w.sender] = bySender[w.sender][0], bySender[w.sender][1:]
	}
	return sorted
}

// handle runs a message or a reminder, and reports whether it has succeeded.
func (b *batch) handle(w work) bool {
	ctx, cancel := context.WithTimeout(b.ctx, workTime)
	defer cancel()
	var c content
	var r result
	if r.err = decode(w.data, &c); r.err == nil {
		r = b.turn(ctx, c)
	}
	if r.err == nil {
		b.addDone(w)
		b.apply(r)
		return true
	}
	now := time.Now()
	text := cmp.Or(textOf(r.err), "an error without a text")
	if w.failure == "" {
		b.log.failed(w, text)
	}
	b.addFailure(failure{sender: w.sender, name: w.name, text: text, since: cmp.Or(w.since, millis(now)), due: millis(now.Add(retryAfter))})
	return false
}

// finish commits the changes, or checks the version if there are none.
func (b *batch) finish() error {
	if !b.dirty {
		if b.loaded || !slices.ContainsFunc(b.requests[:len(b.answers)], func(q queued) bool { return q.ID != "" }) {
			return nil
		}
		q := &query{grain: b.name, wantsRow: true}
		if err := b.reads.do(q, 0); err != nil {
			return fmt.Errorf("reading the store: %w", err)
		}
		if q.row.version != b.now.version {
			return errConflict
		}
		return nil
	}
	w := b.write()
	if err := b.commits.do(w, w.size); err != nil {
		b.log.storeFailed(err)
		return fmt.Errorf("committing: %w", err)
	}
	if !w.passed {
		return errConflict
	}
	committed := b.now
	b.stored = &committed
	b.wakers.follow(w.added)
	return nil
}
