package actorstest

import (
	"context"
	"errors"
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor/remoting"
)

// noSocket is a log handler that keeps protoactor's cluster from accepting on a real socket, which would stop synctest's clock. The cluster
// always starts a gRPC server, which a node never uses, and a log line is the only callback between creating that server and serving.
type noSocket struct {
	slog.Handler
	system *actor.ActorSystem
	report func(...any)
}

// Enabled implements slog.Handler.
func (noSocket) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

// Handle implements slog.Handler.
func (h noSocket) Handle(ctx context.Context, record slog.Record) error {
	if record.Message == remoting.Starting && !remoting.StopServer(h.system) {
		h.report(errors.New("actorstest: this version of protoactor's remote has no known gRPC server"))
	}
	if record.Message == remoting.Stopped || !h.Handler.Enabled(ctx, record.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, record)
}
