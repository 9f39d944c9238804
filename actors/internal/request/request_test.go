package request

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// node is a Session, and the Carrier of a message that it has accepted.
type node string

func (n node) Address() string  { return string(n) }
func (n node) Session() Session { return n }
func (n node) Ending() bool     { return false }
func (n node) Hold(*Request)    {}
func (n node) Release()         {}

const b, c = node("b"), node("c")

// run is one order of a scenario's events.
type run struct {
	Request
	table   Table
	results []string
	marks   [2]int32
}

func (r *run) Finish(reply any, err error) {
	switch {
	case errors.Is(err, rma.ErrOutcomeUnknown):
		r.results = append(r.results, "unknown")
	case err != nil:
		r.results = append(r.results, "not run")
	default:
		r.results = append(r.results, fmt.Sprint(reply))
	}
}

func adoptAll(_, address string, _ func(Carrier)) Carrier { return node(address) }
func adoptNone(_, _ string, _ func(Carrier)) Carrier      { return nil }

var events = map[string]func(*run){
	"reply":   func(r *run) { r.Reply("answer", nil) },
	"abandon": func(r *run) { r.Abandon(errors.New("deadline")) },
	"route":   func(r *run) { r.marks[1] = r.Route() },
	"routed":  func(r *run) { r.Routed(r.marks[1]) },
	"begin":   func(r *run) { r.marks[0] = r.Begin() },
	"return":  func(r *run) { r.Return(r.marks[0]) },
	"panic":   func(r *run) { r.Panicked() },
	"pass":    func(r *run) { r.Pass() },
	"absent":  func(r *run) { r.Drop(actor.ErrDeadLetter) },

	"to b":         func(r *run) { r.Sent(b) },
	"to c":         func(r *run) { r.Sent(c) },
	"b copies":     func(r *run) { r.Forwarded(b, Hop{3, "d"}) },
	"absent at d":  func(r *run) { r.DropAt(node("d"), actor.ErrDeadLetter) },
	"absent at b":  func(r *run) { r.DropAt(b, actor.ErrDeadLetter) },
	"absent at c":  func(r *run) { r.DropAt(c, actor.ErrDeadLetter) },
	"b forwards":   func(r *run) { r.Forwarded(b, Hop{1, "c"}) },
	"c forwards":   func(r *run) { r.Forwarded(c, Hop{1, "d"}) },
	"b returns":    func(r *run) { r.Returning() },
	"returned":     func(r *run) { r.Arrived(); r.Returned() },
	"b releases":   func(r *run) { r.DropAt(b, nil) },
	"c releases":   func(r *run) { r.DropAt(c, nil) },
	"b loses c":    func(r *run) { r.table.HopLost(b, Hop{1, "c"}, adoptNone) },
	"b loses node": func(r *run) { r.table.HopLost(b, Hop{2, "e"}, adoptNone) },
	"b ends":       func(r *run) { r.table.SessionEnded(b, rma.ErrEndpointDown, adoptAll) },
	"c ends":       func(r *run) { r.table.SessionEnded(c, rma.ErrEndpointDown, adoptAll) },
	"shutdown":     func(r *run) { r.table.Close(rma.ErrShutdown) },
}

// orders calls visit with each interleaving of the threads.
func orders(done []string, threads [][]string, visit func([]string)) {
	leaf := true
	for i, thread := range threads {
		if len(thread) > 0 {
			rest := slices.Clone(threads)
			rest[i], leaf = thread[1:], false
			orders(append(slices.Clip(done), thread[0]), rest, visit)
		}
	}
	if leaf {
		visit(done)
	}
}

// play returns the request's results, and the index of the event that brought the first.
func play(order []string) (r *run, at int) {
	r, at = new(run), -1
	r.Init(Call, r)
	r.table.Held = func(Session) []*Request { return r.table.All() }
	r.table.Add("id", &r.Request)
	for i, name := range order {
		if events[name](r); at < 0 && len(r.results) > 0 {
			at = i
		}
	}
	return r, at
}

type seq = []string

// scenarios have events that come first, and threads whose events interleave. want is the result in every order, or "" if the request must
// go on waiting.
var scenarios = map[string]struct {
	first   seq
	threads []seq
	want    string
}{
	"absent":                     {nil, []seq{{"absent"}}, "not run"},
	"no routee":                  {nil, []seq{{"route", "routed"}}, "not run"},
	"kept":                       {nil, []seq{{"begin", "return"}}, ""},
	"panic":                      {nil, []seq{{"begin", "panic"}}, "unknown"},
	"forward to absent":          {seq{"begin", "pass"}, []seq{{"return"}, {"absent"}}, "unknown"},
	"later forward to absent":    {nil, []seq{{"begin", "return", "pass", "absent"}}, "unknown"},
	"forward, then panic":        {seq{"begin", "pass", "to b"}, []seq{{"panic"}}, ""},
	"broadcast, all absent":      {seq{"route", "pass", "to b"}, []seq{{"pass", "absent", "routed"}, {"absent at b"}}, "not run"},
	"broadcast, one absent":      {seq{"route", "pass", "to b"}, []seq{{"pass", "to c", "routed"}, {"absent at b", "b ends"}}, ""},
	"broadcast, absent and lost": {seq{"route", "pass", "to b", "pass", "to c"}, []seq{{"routed"}, {"absent at b"}, {"c ends"}}, "unknown"},
	"broadcast, one panics":      {seq{"route", "pass", "pass"}, []seq{{"routed"}, {"begin", "panic"}, {"absent"}}, "unknown"},
	"returned copy fails":        {seq{"to b"}, []seq{{"b returns", "b releases"}, {"returned", "absent"}}, "unknown"},
	"returned copy of several":   {seq{"to b"}, []seq{{"b returns", "b forwards", "b releases"}, {"returned", "absent"}}, ""},
	"session ends":               {seq{"to b"}, []seq{{"b ends"}, {"c ends"}}, "unknown"},
	"absent behind a gateway":    {seq{"to b"}, []seq{{"b forwards", "b releases"}, {"absent at c"}}, "unknown"},
	"gateway broadcasts":         {seq{"to b"}, []seq{{"b forwards", "b copies", "b releases"}, {"absent at c"}}, ""},
	"gateway's copies all fail":  {seq{"to b"}, []seq{{"b forwards", "b copies", "b releases"}, {"absent at c"}, {"absent at d"}}, "unknown"},
	"gateway keeps a copy":       {seq{"to b"}, []seq{{"b forwards"}, {"absent at c"}}, ""},
	"gateway leaves":             {seq{"to b"}, []seq{{"b forwards", "b releases", "b loses node", "b ends"}}, ""},
	"gateway dies in a handler":  {seq{"to b"}, []seq{{"b forwards", "b ends"}}, ""},
	"worker is lost":             {seq{"to b"}, []seq{{"b forwards", "b releases", "b loses c"}, {"c ends"}}, "unknown"},
	"gateway, then worker":       {seq{"to b"}, []seq{{"b forwards", "b releases", "b ends", "c ends"}}, "unknown"},
	"two gateways":               {seq{"to b"}, []seq{{"b forwards", "b releases"}, {"c forwards", "c releases"}}, ""},
	"second gateway leaves":      {seq{"to b", "c forwards", "c releases"}, []seq{{"b forwards", "b releases", "b loses c"}, {"c ends"}}, ""},
	"shutdown":                   {seq{"to b"}, []seq{{"b forwards", "b releases"}, {"shutdown"}}, "unknown"},
	"shutdown, local":            {nil, []seq{{"begin", "return"}, {"shutdown"}}, ""},
}

func TestEveryOrderOfEventsHasTheSameResult(t *testing.T) {
	for name, s := range scenarios {
		orders(s.first, s.threads, func(order []string) {
			r, _ := play(order)
			if s.want == "" {
				require.Empty(t, r.results, "%s: %q", name, order)
				require.Equal(t, 1, r.table.Len())
			} else {
				require.Equal(t, []string{s.want}, r.results, "%s: %q", name, order)
				require.Zero(t, r.table.Len())
			}
		})
	}
}

func TestReplyOrDeadlineEndsARequestAtAnyPoint(t *testing.T) {
	for name, s := range scenarios {
		orders(s.first, append(slices.Clip(s.threads), seq{"reply"}, seq{"abandon"}), func(order []string) {
			r, at := play(order)
			want := map[string]string{"reply": "answer", "abandon": "unknown"}[order[at]]
			if want == "" {
				want = s.want
			}
			require.Equal(t, []string{want}, r.results, "%s: %q", name, order)
			require.LessOrEqual(t, at, min(slices.Index(order, "reply"), slices.Index(order, "abandon")), "%s: %q", name, order)
		})
	}
}

func TestFutureThatWasForwardedEndsAsADeadLetter(t *testing.T) {
	r := new(run)
	r.Init(Future, r)
	r.table.Waits = func(string) bool { return false }
	r.table.Add("id", &r.Request)
	r.Forwarded(b, Hop{})
	r.DropAt(b, nil)
	r.Drop(actor.ErrDeadLetter)
	require.Equal(t, []string{"not run"}, r.results)
}

func TestHopsEndWithEitherSession(t *testing.T) {
	var h Hops[node]
	first, _ := h.Use("a", "c", c)
	again, _ := h.Use("a", "c", c)
	require.Equal(t, first, again)
	h.Use("b", "c", c)
	require.Empty(t, h.SessionEnded(b), "a caller that has left is not told")
	require.Equal(t, []Loss{{"a", first.ID}}, h.SessionEnded(c))
	require.Empty(t, h.open)
}
