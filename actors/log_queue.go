package actors

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/internal/base/loglimit"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/callback"
)

// This file keeps the writers of a node's logs from holding up the node.

// logs has the queues before the actor system's logger, and before Config.Logger.
type logs struct {
	system *actor.ActorSystem
	// direct is the system's own logger, and queued stands in for it while the node runs.
	direct, queued *slog.Logger
	systemQueue    *loglimit.Queue
	own            *loglimit.Log
}

// newLogs takes Config.Logger, which may be nil.
func newLogs(system *actor.ActorSystem, to *zap.Logger) *logs {
	l := &logs{system: system, direct: system.Logger()}
	l.systemQueue = loglimit.NewQueue(newSystemLogger(l.direct))
	l.queued = slog.New(queuedHandler{l.direct.Handler(), l.systemQueue})
	if to == nil {
		l.own = loglimit.Limit(newSystemLogger(l.queued))
	} else {
		l.own = loglimit.Wrap(to)
	}
	return l
}

// attach also queues what protoactor logs, such as a dead letter in the goroutine that reads a connection.
func (l *logs) attach() { protoactor.ReplaceLogger(l.system, l.direct, l.queued) }

// flush writes the lines that are queued, within the limits of loglimit.Queue.Flush.
func (l *logs) flush(ctx context.Context) {
	l.own.Flush(ctx)
	l.systemQueue.Flush(ctx)
}

// close writes the last lines, and gives the system its own logger back.
func (l *logs) close(ctx context.Context) {
	l.own.Close(ctx)
	l.systemQueue.Flush(ctx)
	protoactor.ReplaceLogger(l.system, l.queued, l.direct)
}

// queuedHandler queues the lines of Railyard, and of the libraries that run in its goroutines. The application's own lines are written at
// once, so none is dropped, or lost at an exit.
type queuedHandler struct {
	slog.Handler
	queue *loglimit.Queue
}

// dependencies are the prefixes of those libraries' functions.
var dependencies = []string{
	"github.com/asynkron/protoactor-go/actor.", "github.com/asynkron/protoactor-go/cluster.", "github.com/hashicorp/memberlist.",
}

// Handle implements slog.Handler.
func (h queuedHandler) Handle(ctx context.Context, record slog.Record) error {
	frame, _ := runtime.CallersFrames([]uintptr{record.PC}).Next()
	switch {
	case callback.InLibrary(frame):
		record = record.Clone()
	case slices.ContainsFunc(dependencies, func(prefix string) bool { return strings.HasPrefix(frame.Function, prefix) }):
		record = withoutReferences(record)
	default:
		return h.Handler.Handle(ctx, record)
	}
	h.queue.Add(func() { _ = h.Handler.Handle(ctx, record) }) // slog.Logger ignores the error too
	return nil
}

// WithAttrs implements slog.Handler.
func (h queuedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return queuedHandler{h.Handler.WithAttrs(attrs), h.queue}
}

// WithGroup implements slog.Handler.
func (h queuedHandler) WithGroup(name string) slog.Handler {
	return queuedHandler{h.Handler.WithGroup(name), h.queue}
}

// withoutReferences turns the application's values in a line into text, since it may change them before the line is written.
func withoutReferences(record slog.Record) slog.Record {
	kept := slog.NewRecord(record.Time, record.Level, record.Message, record.PC)
	for attr := range record.Attrs {
		if attr.Value = attr.Value.Resolve(); attr.Value.Kind() == slog.KindAny {
			switch value := attr.Value.Any(); value.(type) {
			case nil, *actor.PID, error:
			default:
				attr.Value = slog.StringValue(fmt.Sprintf("%+v", value))
			}
		}
		kept.AddAttrs(attr)
	}
	return kept
}
