package durable

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"railyard/rma"
)

// maxIdentity is the limit of package grain.
const maxIdentity = 990

var validName = regexp.MustCompile(`^[\w.-]{1,64}$`).MatchString

// For is embedded in a message. It tells the compiler that grains with the state S handle the message, and reply with an R.
//
// The message is stored and sent under the name of its Go type. To rename the type, keep that name in a tag:
//
//	type AddItem struct {
//		durable.For[Cart, Total] `durable:"Add"`
//	}
type For[S, R any] struct{}

func (For[S, R]) types(S) (reply R) { return reply }

// Message is a struct that embeds [For].
type Message[S, R any] interface{ types(S) R }

// None is the reply of a message that has none.
type None struct{}

// Kind is a type of grain with the state S. Add its handlers before any other use. It is then safe for concurrent use.
type Kind[S any] struct{ definition }

// Kinds lists results of [Define].
type Kinds []interface{ defined() *definition }

// definition is a kind without its type.
type definition struct {
	name      string
	handlers  map[string]handler // by the message's stored name
	retention time.Duration
	// publishers has the kinds that publish for this one, by their topic's name.
	publishers map[string]*definition
	// mistakes are what Host.Join reports.
	mistakes []error
}

type handler struct {
	view bool
	// run decodes its own copy of the state, so a failure changes nothing.
	run func(t *turn, state, body []byte) (newState, reply []byte, err error)
}

func (d *definition) defined() *definition { return d }

// Define returns a kind without handlers. The name is stored, and has up to 64 letters, digits and characters of "_.-". A new grain has
// the zero S.
func Define[S any](name string) *Kind[S] {
	k := &Kind[S]{definition{name: name, handlers: make(map[string]handler), publishers: make(map[string]*definition)}}
	if !validName(name) || name == wakerKind {
		k.mistakes = append(k.mistakes, errors.New(`its name must have 1 to 64 letters, digits and characters of "_.-"`))
	}
	k.note(checkType(reflect.TypeFor[S]()))
	return k
}

func (d *definition) note(mistakes ...error) {
	if err := errors.Join(mistakes...); err != nil {
		d.mistakes = append(d.mistakes, err)
	}
}

// Handle adds the handler for M. If it returns an error or panics, the turn changes nothing. A caller then gets that as its final answer,
// unless it is [Temporary]. A message or reminder is tried again every 5 s, until it succeeds or an operator drops it.
func (k *Kind[S]) Handle[M Message[S, R], R any](handle func(*Turn[S], M) (R, error)) {
	k.add(false, handle)
}

// View adds a handler that only reads. It sees every commit that has ended before its call began, and writes nothing.
func (k *Kind[S]) View[M Message[S, R], R any](view func(context.Context, S, M) (R, error)) {
	k.add(true, func(t *Turn[S], m M) (R, error) { return view(t.Context(), t.State, m) })
}

// KeepKeys has the grains forget a key of [Kind.AskOnce] that long after its first use. By default they keep it until they are deleted.
func (k *Kind[S]) KeepKeys(retention time.Duration) {
	if retention <= 0 {
		k.note(fmt.Errorf("KeepKeys is %v: must be positive", retention))
	}
	k.retention = retention
}

func (k *Kind[S]) add[M, R any](view bool, handle func(*Turn[S], M) (R, error)) {
	name, err := nameOf(reflect.TypeFor[M]())
	if _, taken := k.handlers[name]; taken {
		err = fmt.Errorf("two handlers have the name %s", name)
	}
	k.note(err, checkType(reflect.TypeFor[M]()), checkType(reflect.TypeFor[R]()))
	k.handlers[name] = handler{view, func(inner *turn, state, body []byte) (newState, encoded []byte, err error) {
		t := &Turn[S]{Identity: inner.identity, turn: inner}
		var m M
		if err := errors.Join(decode(state, &t.State), decode(body, &m)); err != nil {
			return nil, nil, Temporary(fmt.Errorf("%w: %w", errUnreadable, err))
		}
		reply, err := handle(t, m)
		if err == nil {
			encoded, err = encodeWithin(&reply, maxMessage)
		}
		if err == nil && !view && !inner.deleted {
			newState, err = encodeWithin(&t.State, maxState)
		}
		return newState, encoded, err
	}}
}

// pack encodes a message for a grain of this kind. A process that has any of the kind's handlers must have that one.
func (d *definition) pack(m any) (name string, body []byte, err error) {
	if m == nil || reflect.TypeOf(m).Kind() == reflect.Pointer && reflect.ValueOf(m).IsNil() {
		return "", nil, fmt.Errorf("%w: the message is nil", rma.ErrMalformed)
	}
	if name, err = nameOf(reflect.TypeOf(m)); err != nil {
		return "", nil, err
	}
	if _, handled := d.handlers[name]; !handled {
		if len(d.handlers) > 0 {
			return "", nil, d.noHandler(name)
		}
		if err := checkType(reflect.TypeOf(m)); err != nil {
			return "", nil, err
		}
	}
	body, err = encodeWithin(m, maxMessage)
	return name, body, err
}

func (d *definition) noHandler(name string) error {
	return fmt.Errorf("%w: the kind %s has none for %s", ErrNoHandler, d.name, name)
}

func (d *definition) check() error {
	if len(d.mistakes) == 0 {
		return nil
	}
	return fmt.Errorf("%w: the kind %q: %w", ErrConfig, d.name, errors.Join(d.mistakes...))
}

// grain returns the stored name of one of the kind's grains.
func (d *definition) grain(identity string) (string, error) {
	return d.name + "/" + identity, errors.Join(d.check(), checkText("an identity", identity, maxIdentity))
}

// checkText refuses what a database could refuse, since that would fail the commits of other grains too.
func checkText(what, text string, limit int) error {
	switch {
	case len(text) > limit:
		return fmt.Errorf("%w: %s has %d bytes, and the limit is %d", rma.ErrTooLarge, what, len(text), limit)
	case text == "" || !utf8.ValidString(text) || strings.Contains(text, "\x00"):
		return fmt.Errorf("%w: %s must be UTF-8 without NUL, and not empty", rma.ErrMalformed, what)
	}
	return nil
}

func kindOf(grain string) string {
	kind, _, _ := strings.Cut(grain, "/")
	return kind
}
