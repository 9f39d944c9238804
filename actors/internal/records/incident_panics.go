package records

import (
	"runtime/debug"
	"strings"
	"time"
	"unicode"

	"go.uber.org/zap"
)

// panicKind identifies the panics that share a line. Values that differ only in their digits, such as an index, are of one kind.
type panicKind struct {
	lines       *panicLines
	name, value string
}

// panicLines has the messages for the panics of one source, and the key of its name.
type panicLines struct{ key, first, repeated string }

var (
	ofActor    = &panicLines{"actor", "actor panicked", "actor has panicked repeatedly"}
	ofCallback = &panicLines{"callback", "callback panicked", "callback has panicked repeatedly"}
	ofLibrary  = &panicLines{"callback", "internal panic during a callback", "repeated internal panics during a callback"}
)

// Panicked counts an actor's panic. The first of its kind is logged at once, and so is the first with a stack. The others are in the next
// summary, so that one bug does not hide another. stack may be nil.
func (l *Incidents) Panicked(actor string, value any, stack func() []byte) {
	l.countPanic(ofActor, actor, value, stack)
}

// CallbackPanicked is Panicked for a callback. Call it while the panic is being recovered. internal means that Railyard's code raised it.
func (l *Incidents) CallbackPanicked(name string, internal bool, value any) {
	lines := ofCallback
	if internal {
		lines = ofLibrary
	}
	l.countPanic(lines, name, value, debug.Stack)
}

func (l *Incidents) countPanic(lines *panicLines, name string, value any, stack func() []byte) {
	text := describe(value)
	kind := panicKind{lines, name, strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")}
	l.mu.Lock()
	l.panicked++
	e := l.panics.add(l.fold(kind), l.panicked, time.Now())
	due := e.count == 1 || stack != nil && !e.traced
	e.text = text
	e.traced = e.traced || stack != nil
	l.scheduleSummary()
	l.mu.Unlock()
	if !due {
		return
	}
	fields := []zap.Field{zap.String(lines.key, name), zap.String("panic", text)}
	if stack != nil {
		fields = append(fields, zap.ByteString("stack", stack()))
	}
	l.log.Error(lines.first, fields...)
}

// maxNamed is how many actors with the same panic are counted apart.
const maxNamed = 4

// fold returns the kind under which a panic is counted. One bug in many actors must not use up the logger's limit. It is called with the
// lock held.
func (l *Incidents) fold(kind panicKind) panicKind {
	same := 0
	for other, e := range l.panics {
		if other.lines == kind.lines && other.value == kind.value && time.Since(e.last) < kept {
			same++
		}
	}
	if same >= maxNamed && l.panics[kind] == nil {
		kind.name = "(others)"
	}
	return kind
}

// Stopped logs that a supervisor has stopped an actor that has panicked.
func (l *Incidents) Stopped(actor string, value any) {
	line := "actor stopped after a panic"
	l.mu.Lock()
	if l.restarts[actor] != nil {
		line = "actor stopped after repeated panics"
	}
	l.mu.Unlock()
	l.log.Error(line, zap.String("actor", actor), zap.String("panic", describe(value)))
}
