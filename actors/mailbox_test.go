package actors

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/internal/support/bubble"
)

// mailboxes are those that actors may have here: what an application sees of them is the same.
var mailboxes = map[string]actor.MailboxProducer{"protoactor's": actor.Unbounded(), "ours": Mailbox()}

func eachMailbox(t *testing.T, test func(t *testing.T, box actor.MailboxProducer)) {
	for name, box := range mailboxes {
		t.Run(name, func(t *testing.T) { bubble.Test(t, func(t *testing.T) { test(t, box) }) })
	}
}

// hearer is an actor with the mailbox, in a system of its own. It hears messages of one type.
func hearer[M any](t *testing.T, box actor.MailboxProducer, hear func(M)) (*actor.ActorSystem, *actor.PID) {
	system := quietSystem()
	t.Cleanup(system.Shutdown)
	return system, system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(M); ok {
			hear(m)
		}
	}, actor.WithMailbox(box)))
}

func TestMailboxKeepsOrderOfEachSender(t *testing.T) {
	const senders, each = 8, 5000
	eachMailbox(t, func(t *testing.T, box actor.MailboxProducer) {
		var at [senders]int
		var inside atomic.Int32
		system, pid := hearer(t, box, func(m [2]int) {
			require.EqualValues(t, 1, inside.Add(1), "one message at a time")
			require.Equal(t, at[m[0]], m[1])
			at[m[0]]++
			inside.Add(-1)
		})
		var sending sync.WaitGroup
		for who := range senders {
			sending.Go(func() {
				for n := range each {
					system.Root.Send(pid, [2]int{who, n})
				}
			})
		}
		sending.Wait()
		synctest.Wait()
		for _, n := range at {
			require.Equal(t, each, n)
		}
	})
}

// A panic costs the message that brought it about. Those behind it wait until the actor has been restarted.
func TestMailboxOutlivesPanics(t *testing.T) {
	eachMailbox(t, func(t *testing.T, box actor.MailboxProducer) {
		var heard []string
		system, pid := hearer(t, box, func(text string) {
			heard = append(heard, text)
			if text == "bad" {
				panic("the actor has a bug")
			}
		})
		for _, text := range []string{"a", "bad", "b", "bad", "bad", "c"} {
			system.Root.Send(pid, text)
		}
		synctest.Wait()
		require.Equal(t, []string{"a", "bad", "b", "bad", "bad", "c"}, heard)
	})
}

// Messages about the actor's life go before all others that wait.
func TestMailboxStopsAtOnce(t *testing.T) {
	eachMailbox(t, func(t *testing.T, box actor.MailboxProducer) {
		begun, proceed := make(chan struct{}), make(chan struct{})
		heard := 0
		system, pid := hearer(t, box, func(string) {
			if heard++; heard == 1 {
				close(begun)
				<-proceed
			}
		})
		for range 100 {
			system.Root.Send(pid, "x")
		}
		<-begun
		stopped := system.Root.StopFuture(pid)
		close(proceed)
		require.NoError(t, stopped.Wait())
		require.Equal(t, 1, heard)
	})
}

// batched is several messages in one. Protoactor posts what is in it, and then itself.
type batched []any

func (b batched) GetMessages() []any { return b }

func TestMailboxUnpacksBatches(t *testing.T) {
	eachMailbox(t, func(t *testing.T, box actor.MailboxProducer) {
		var heard []string
		system, pid := hearer(t, box, func(text string) { heard = append(heard, text) })
		system.Root.Send(pid, "a")
		system.Root.Send(pid, batched{"b", batched{"c", "d"}})
		system.Root.Send(pid, &actor.MessageEnvelope{Message: batched{"e"}})
		system.Root.Send(pid, "f")
		synctest.Wait()
		require.Equal(t, []string{"a", "b", "c", "d", "e", "f"}, heard)
	})
}

// An actor has its name before its mailbox has been started: what comes between waits.
func TestMailboxWaitsForItsStart(t *testing.T) {
	box := Mailbox()()
	box.PostUserMessage("early")
	invoker := new(invocations)
	box.RegisterHandlers(invoker, actor.NewSynchronizedDispatcher(300))
	require.Empty(t, invoker.user)
	require.Equal(t, 1, box.UserMessageCount())
	box.PostSystemMessage("started")
	require.Empty(t, invoker.system)
	box.Start()
	require.Equal(t, []any{"started"}, invoker.system)
	require.Equal(t, []any{"early"}, invoker.user)
	require.Zero(t, box.UserMessageCount())
}

type invocations struct{ system, user []any }

func (i *invocations) InvokeSystemMessage(m any) { i.system = append(i.system, m) }
func (i *invocations) InvokeUserMessage(m any)   { i.user = append(i.user, m) }
func (i *invocations) EscalateFailure(any, any)  {}

// What is processed late is told soon enough for the window: a sixteenth of what was taken out together stays untold at most.
func TestMailboxTellsWhatIsProcessed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const messages = 1000
		proceed, heard := make(chan struct{}), 0
		mailbox := Mailbox()()
		system, pid := hearer(t, func() actor.Mailbox { return mailbox }, func(string) { <-proceed; heard++ })
		for range messages {
			system.Root.Send(pid, "x")
		}
		for range messages {
			synctest.Wait()
			left := messages - heard
			require.GreaterOrEqual(t, mailbox.UserMessageCount(), left)
			require.LessOrEqual(t, mailbox.UserMessageCount(), left+messages/16+1)
			proceed <- struct{}{}
		}
		synctest.Wait()
		require.Zero(t, mailbox.UserMessageCount())
	})
}

// Whichever mailbox an actor has, and whether middleware looks on, it gets what another node sends, in order, and the window comes back.
func TestMailboxOfRemoteMessages(t *testing.T) {
	const messages = 20000
	for name, box := range mailboxes {
		for _, watched := range []bool{false, true} {
			runVirtually(t, name, func(t *testing.T) {
				var seen atomic.Int64
				system := quietSystem()
				if watched {
					system.Root.WithSenderMiddleware(func(next actor.SenderFunc) actor.SenderFunc {
						return func(ctx actor.SenderContext, to *actor.PID, envelope *actor.MessageEnvelope) {
							if _, ok := envelope.Message.(*wrapperspb.Int64Value); ok {
								seen.Add(1)
							}
							next(ctx, to, envelope)
						}
					})
				}
				a, b := node(t), nodeIn(t, system)
				done := make(chan struct{}, 1)
				var due int64
				_, err := b.sys.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
					if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
						if m.Value != due {
							t.Errorf("message %d where %d is due", m.Value, due)
						}
						if due++; due == messages {
							done <- struct{}{}
						}
					}
				}, actor.WithMailbox(box)), "sink")
				require.NoError(t, err)
				for i := range messages {
					a.sys.Root.Send(b.at("sink"), wrapperspb.Int64(int64(i)))
				}
				next(t, done, "the last message")
				if watched {
					require.EqualValues(t, messages, seen.Load())
				}
				settled(t, "the window comes back", func() bool { return b.Flow()[0].Unprocessed == 0 })
			})
		}
	}
}

// A bounded mailbox that is full holds the connection's reader up. What came before has been handed over by then: its actor may wait for that.
func TestMailboxBeforeOneThatIsFull(t *testing.T) { virtually(t, testMailboxBeforeOneThatIsFull) }

func testMailboxBeforeOneThatIsFull(t *testing.T) {
	a, b := node(t), node(t)
	opened, done := make(chan struct{}), make(chan struct{}, 1)
	_, err := b.sys.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			close(opened)
		}
	}, actor.WithMailbox(Mailbox())), "opens")
	require.NoError(t, err)
	const messages = 20
	heard := 0
	_, err = b.sys.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			<-opened
			if heard++; heard == messages {
				done <- struct{}{}
			}
		}
	}, actor.WithMailbox(actor.Bounded(2))), "waits")
	require.NoError(t, err)
	a.sys.Root.Send(b.at("opens"), text("x")) // the connection comes later, so that all of them go together
	for range messages {
		a.sys.Root.Send(b.at("waits"), text("x"))
	}
	next(t, done, "the last message")
}

// Whoever listens to dead letters may panic: that costs the message that it was told of, and none of those that came with it.
func TestAPanicAboutARefusalCostsOneMessage(t *testing.T) {
	virtually(t, testAPanicAboutARefusalCostsOneMessage)
}

func testAPanicAboutARefusalCostsOneMessage(t *testing.T) {
	a, b := node(t), node(t)
	_, got := b.inbox(t, "inbox")
	sub := b.sys.EventStream.Subscribe(func(e any) {
		if _, ok := e.(*actor.DeadLetterEvent); ok {
			panic("a bug in who listens")
		}
	})
	defer b.sys.EventStream.Unsubscribe(sub)
	a.sys.Root.Send(b.at("inbox"), foreign(t, "nowhere", "Unknown", nil)) // before there is a connection, so that all of them go together
	for range 100 {
		a.sys.Root.Send(b.at("inbox"), text("x"))
	}
	for range 100 {
		next(t, got, "a message behind the one that was refused")
	}
}
