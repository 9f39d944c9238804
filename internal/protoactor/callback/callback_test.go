package callback

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/internal/protoactor"
)

func newSystem() (*actor.ActorSystem, *bytes.Buffer) {
	log := new(bytes.Buffer)
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(log, nil))
	})), log
}

func applicationBug() { panic("a bug") }

func TestPanicIsLoggedOnceWithItsStack(t *testing.T) {
	system, log := newSystem()
	for range 100 {
		require.EqualError(t, Run(system, "Config.Policy", applicationBug), "panic in Config.Policy: a bug")
	}
	require.Equal(t, 1, strings.Count(log.String(), "callback=Config.Policy"))
	require.Contains(t, log.String(), "applicationBug")
}

func TestPanicOfTheLibraryIsNotBlamedOnTheApplication(t *testing.T) {
	system, _ := newSystem()
	var internal []bool
	former := Log
	defer func() { Log = former }()
	Log = func(_ *actor.ActorSystem, _ string, own bool, _ any) bool {
		internal = append(internal, own)
		return true
	}
	require.Error(t, Run(system, "finder", applicationBug))
	require.Error(t, Run(system, "finder", func() { protoactor.Fail(nil, nil) }))
	require.Equal(t, []bool{false, true}, internal)
}

func TestRunAllocatesNothing(t *testing.T) {
	system, _ := newSystem()
	require.Zero(t, testing.AllocsPerRun(100, func() {
		runs := 0
		_ = Run(system, "finder", func() { runs++ })
	}))
}

func TestSubscriberKeepsAnEventFromNoOther(t *testing.T) {
	system, _ := newSystem()
	var got []any
	record := func(event any) { got = append(got, event) }
	system.EventStream.Subscribe(func(any) { applicationBug() })
	GuardSubscribers(system)
	first, second := &actor.SupervisorEvent{Reason: 1}, &actor.SupervisorEvent{Reason: 2}
	system.EventStream.SubscribeWithPredicate(record, func(any) bool { panic("a bug") })
	system.EventStream.SubscribeWithPredicate(record, func(event any) bool { return event == second })
	system.EventStream.Publish(first)
	last := system.EventStream.Subscribe(record)
	system.EventStream.Publish(first)
	system.EventStream.Publish(second)
	system.EventStream.Unsubscribe(last)
	system.EventStream.Publish(first)
	require.Equal(t, []any{first, second, second}, got)
}

func TestOwnEventsOfTheApplicationAreLeftAlone(t *testing.T) {
	system, _ := newSystem()
	system.EventStream.Subscribe(func(any) {})
	publish := func() { system.EventStream.Publish("an order") }
	before := testing.AllocsPerRun(100, publish)
	GuardSubscribers(system)
	require.InDelta(t, before, testing.AllocsPerRun(100, publish), 0)
	system.EventStream.Subscribe(func(any) { applicationBug() })
	require.PanicsWithValue(t, "a bug", publish)
}
