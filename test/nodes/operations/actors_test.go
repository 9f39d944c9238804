package operations

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/admin/problems"
	"railyard/internal/support/testenv"
	"railyard/snapshot"
)

// forever is the time that a stuck actor takes for a message.
const forever = 1000 * time.Hour

// serve spawns an actor that takes that long for each []byte, or until the test ends, and then answers if it has a sender.
func serve(t *testing.T, n *actorstest.Node, name string, each time.Duration, opts ...actor.PropsOption) {
	t.Helper()
	_, err := n.System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); !ok {
			return
		}
		select {
		case <-time.After(each):
		case <-t.Context().Done():
		}
		if c.Sender() != nil {
			c.Respond([]byte("done"))
		}
	}, opts...), name)
	require.NoError(t, err)
}

// send sends plain messages to an actor of the other node.
func (p *pair) send(from int, name string, count, size int) {
	for range count {
		p.Node(from).System.Root.Send(p.Node(1-from).PID(name), make([]byte, size))
	}
}

// crash has an actor of node 0 panic that often.
func (p *pair) crash(name string, times int) {
	root := p.Node(0).System.Root
	pid, err := root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(int); ok {
			panic(errors.New("out of <b>range</b>"))
		}
	}), name)
	require.NoError(p.t, err)
	for i := range times {
		root.Send(pid, i)
		time.Sleep(2 * time.Second)
	}
}

func logged(node int) (*observer.ObservedLogs, actorstest.Option) {
	core, logs := observer.New(zap.WarnLevel)
	return logs, on(node, func(c *actors.Config) { c.Logger = zap.New(core) })
}

var named = actorstest.Configure(func(i int, c *actors.Config) { c.Name = fmt.Sprint("node-", i) })

// state returns the texts of a node's problems.
func state(n *actorstest.Node) string {
	s := n.Snapshot()
	var lines []string
	for _, p := range problems.Of(&s) {
		lines = append(lines, p.Text)
	}
	return strings.Join(lines, "\n")
}

func TestBacklogNamesItsActorAndSenders(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, opts := range map[string][]actor.PropsOption{
		"default": nil, "batching": {actor.WithMailbox(actors.Mailbox())}, "bounded": {actor.WithMailbox(actor.Bounded(8))},
	} {
		virtual(t, name, func(t *testing.T) {
			x, export := newExporter(t)
			logs, logger := logged(0)
			c := actorstest.New(t, 3, export, logger, named)
			server := c.Node(0)
			serve(t, server, "slow", 100*time.Millisecond, opts...)
			serve(t, server, "fast", 0, opts...)
			for i := range 600 { // 40 a second, three quarters of them from node 2
				client := c.Node(1 + min(i%4, 1))
				client.System.Root.Send(server.PID("slow"), make([]byte, 1000))
				client.System.Root.Send(server.PID("fast"), make([]byte, 1000))
				time.Sleep(25 * time.Millisecond)
			}
			a := server.Snapshot().Actors // no snapshot was taken before
			require.Len(t, a.Backlogs, 1)
			b := a.Backlogs[0]
			assert.Equal(t, []any{1, "slow", 2, c.Node(2).Address()}, []any{a.Backlogged, b.Actor, b.Peers, b.Senders[0].Peer})
			assert.InEpsilon(t, 450, b.Messages, 0.05)
			assert.InEpsilon(t, 450*3/4, b.Senders[0].Messages, 0.05)
			assert.Equal(t, b.Messages, b.Senders[0].Messages+b.Senders[1].Messages)
			assert.InEpsilon(t, 450e3, b.Bytes, 0.5)
			assert.InDelta(t, 11, b.Age.Seconds(), 0.5, "message 150 was sent after 3.75 s of 15")
			assert.InEpsilon(t, 40, b.ArrivalRate, 0.1)
			assert.InEpsilon(t, 10, b.ProcessingRate, 0.2)
			assert.Regexp(t, `^Actor slow is 1\d\.\d s behind: \d+ messages \(.*\) from 2 peers, most from node-2\.$`, state(server))
			x.positive(t, `actor_backlog_age_seconds "slow"`, `actor_backlog_messages "slow"`, `actor_processed_per_second "slow"`,
				"actor_backlog_peer_messages "+c.Node(2).Address(), "actors_backlogged", `peer_info "node-2"`)

			time.Sleep(time.Minute)
			assert.Empty(t, server.Snapshot().Actors.Backlogs)
			assert.Empty(t, state(server))
			require.Equal(t, 1, logs.Len(), "%v", logs.All())
			assert.Subset(t, logs.All()[0].ContextMap(), map[string]any{"actor": "slow", "peer": c.Node(2).Address()})
		})
	}
}

func TestBusyActorThatKeepsUpIsNoProblem(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		logs, logger := logged(0)
		p := newPair(t, logger)
		serve(t, p.Node(0), "busy", 200*time.Millisecond)
		p.send(1, "busy", 2, 1)
		for range 300 { // its mailbox is never empty
			p.send(1, "busy", 1, 1)
			time.Sleep(200 * time.Millisecond)
			require.Empty(t, state(p.Node(0)))
		}
		require.Empty(t, logs.All())
	})
}

func TestOnlyTheWorstActorsAreListed(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		x, export := newExporter(t)
		logs, logger := logged(0)
		p := newPair(t, export, logger)
		serve(t, p.Node(0), "oldest", forever)
		p.send(1, "oldest", 1, 1)
		time.Sleep(2 * time.Second)
		for i := range 1000 {
			serve(t, p.Node(0), fmt.Sprint("stuck-\xff", i), forever)
			p.send(1, fmt.Sprint("stuck-\xff", i), 2, 1)
			p.send(1, fmt.Sprint("absent-", i), 1, 1)
			p.send(1, "often absent", 1, 1)
		}
		time.Sleep(2 * time.Second)
		serve(t, p.Node(0), "longest", forever)
		p.send(1, "longest", 50, 1)
		time.Sleep(20 * time.Second)

		a := p.Node(0).Snapshot().Actors
		assert.Equal(t, 1002, a.Backlogged)
		require.LessOrEqual(t, len(a.Backlogs), 10)
		assert.Equal(t, []string{"oldest", "longest"}, []string{a.Backlogs[0].Actor, a.Backlogs[len(a.Backlogs)-1].Actor})
		require.Len(t, a.Losses, 10)
		assert.Equal(t, []any{"often absent", uint64(1000), uint64(2000)}, []any{a.Losses[0].Actor, a.Losses[0].Count, a.Lost["no_actor"]})
		series := slices.DeleteFunc(slices.Collect(maps.Keys(x.scrape())), func(s string) bool { return !strings.Contains(s, "actor=") })
		assert.LessOrEqual(t, len(series), 40)
		assert.Less(t, logs.Len(), 50)
	})
}

func TestEachLossIsNamed(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	type unregistered struct{}
	for _, c := range []struct {
		cause   snapshot.LossCause
		inbound bool
		lose    func(p *pair)
	}{
		{snapshot.LostNoCredit, false, func(p *pair) { serve(p.t, p.Node(1), "ledger", forever); p.send(0, "ledger", 20, 60<<10) }},
		{snapshot.LostUnreachable, false, func(p *pair) { require.NoError(p.t, p.Stop(1)); p.send(0, "ledger", 3, 1) }},
		{snapshot.LostSessionEnded, false, func(p *pair) { p.Partition(1); p.send(0, "ledger", 3, 1) }},
		{snapshot.LostInvalid, false, func(p *pair) { p.send(0, "ledger", 3, 1<<20) }},
		{snapshot.LostInvalid, false, func(p *pair) { p.Node(0).System.Root.Send(p.Node(1).PID("ledger"), unregistered{}) }},
		{snapshot.LostRefused, false, func(p *pair) { p.send(0, "ledger", 3, 1) }},
		{snapshot.LostRefused, true, func(p *pair) { p.send(1, "ledger", 3, 1) }},
		{snapshot.LostNoActor, true, func(p *pair) { p.send(1, "ledger", 3, 1) }},
		{snapshot.LostMailboxFull, true, func(p *pair) {
			serve(p.t, p.Node(0), "ledger", time.Second, actor.WithMailbox(actor.BoundedDropping(2)))
			p.send(1, "ledger", 20, 1)
		}},
	} {
		virtual(t, string(c.cause), func(t *testing.T) {
			x, export := newExporter(t)
			logs, logger := logged(0)
			p := newPair(t, export, logger, actorstest.Configure(smallWindow), actorstest.Configure(func(_ int, cfg *actors.Config) {
				if c.cause == snapshot.LostRefused {
					cfg.Allow = []string{"others"}
				}
			}))
			deadLetters := make(chan struct{}, 100)
			p.Node(0).System.EventStream.Subscribe(func(event any) {
				if e, ok := event.(*actor.DeadLetterEvent); ok && e.PID.GetId() == "ledger" {
					deadLetters <- struct{}{}
				}
			})
			c.lose(p)
			time.Sleep(40 * time.Second)

			losses := p.Node(0).Snapshot().Actors.Losses
			require.Len(t, losses, 1)
			l := losses[0]
			assert.Equal(t, []any{"ledger", p.Address(1, 0), c.cause, c.inbound}, []any{l.Actor, l.Peer, l.Cause, l.Inbound})
			assert.EqualValues(t, len(deadLetters), l.Count)
			x.equal(t, map[string]float64{"messages_lost_total " + string(c.cause): float64(l.Count), "messages_lost_total": float64(l.Count)})
			assert.Regexp(t, `^Lost \d+ messages? for actor ledger `, state(p.Node(0)))
			warnings := logs.FilterMessageSnippet("messages lost").All()
			require.Len(t, warnings, 1)
			assert.Subset(t, warnings[0].ContextMap(), map[string]any{"actor": "ledger", "cause": string(c.cause)})

			time.Sleep(time.Minute)
			assert.NotContains(t, state(p.Node(0)), "for actor ledger")
			time.Sleep(10 * time.Minute)
			assert.Empty(t, p.Node(0).Snapshot().Actors.Losses)
		})
	}
}

func TestFailedCallsAndLateRepliesAreNoLoss(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t)
		serve(t, p.Node(1), "slow", time.Second)
		for _, name := range []string{"absent", "slow"} {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			_, err := p.Node(0).Ask(ctx, p.Node(1).PID(name), []byte{1})
			cancel()
			require.Error(t, err)
			require.Error(t, p.Node(0).System.Root.RequestFuture(p.Node(1).PID(name), []byte{1}, 100*time.Millisecond).Wait())
		}
		time.Sleep(time.Second)
		require.NoError(t, p.Stop(0)) // before the second reply
		time.Sleep(time.Minute)
		require.Empty(t, p.Node(0).Snapshot().Actors.Losses)
		require.Empty(t, p.Node(1).Snapshot().Actors.Losses)
	})
}

func TestRestartsOfActorsAreCountedButNotThoseOfRails(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		x, export := newExporter(t)
		p := newPair(t, export)
		time.Sleep(time.Second)
		p.Cut(0, 1)
		time.Sleep(settle)
		assert.Regexp(t, `Rail \d to \S+ has been down for [\d.]+ s; one other carries the load\.`, state(p.Node(0)))
		p.Heal()
		time.Sleep(settle)
		p.crash("parser", 3)
		x.equal(t, map[string]float64{"actor_restarts_total": 3})
		assert.Equal(t, "Actor parser has had 3 restarts: out of <b>range</b>", state(p.Node(0)))
	})
}

func TestRefusedCallsAreCountedAndNameTheirActor(t *testing.T) {
	virtual(t, "overload", func(t *testing.T) {
		x, export := newExporter(t)
		logs, logger := logged(0)
		p := newPair(t, export, logger)
		serve(t, p.Node(0), "prices", 200*time.Millisecond, actors.ShedAfter(time.Millisecond))
		for range 100 {
			p.send(1, "prices", 1, 1)
			require.ErrorIs(t, callers["call"](p.Node(1), p.Node(0).PID("prices"), []byte{1}, time.Minute), actors.ErrOverloaded)
		}
		x.equal(t, map[string]float64{"calls_shed_total": 100, "messages_lost_total": 0})
		assert.Equal(t, "Actor prices is overloaded, and has refused 100 calls.", state(p.Node(0)))
		require.Equal(t, 1, logs.Len())

		time.Sleep(10 * time.Second)
		assert.Equal(t, "Actor prices was overloaded in the last minute, and has refused 100 calls.", state(p.Node(0)))
		time.Sleep(5 * time.Minute)
		assert.Empty(t, state(p.Node(0)))
		require.Equal(t, 2, logs.Len(), "the first at once, and the count after a minute")
		assert.Subset(t, logs.All()[1].ContextMap(), map[string]any{"actor": "prices", "count": uint64(100)})
	})
}
