package actors

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// omitted stands for a dead letter's message in the log. It names only the type.
type omitted string

// omitPayloadsFromLog keeps protoactor from logging the contents of dead letters, unless the system logs at debug level.
// A message can be large or confidential, and any timeout makes a dead letter of its reply.
func omitPayloadsFromLog(system *actor.ActorSystem) {
	protoactor.FilterDeadLetterLog(system, func(dead *actor.DeadLetterEvent) *actor.DeadLetterEvent {
		switch dead.Message.(type) {
		case actor.SystemMessage, actor.IgnoreDeadLetterLogging, *Undecoded, omitted:
			return dead
		}
		log, ctx := system.Logger(), context.Background()
		if !log.Enabled(ctx, slog.LevelInfo) || log.Enabled(ctx, slog.LevelDebug) {
			return dead
		}
		short := *dead
		short.Message = omitted(fmt.Sprintf("%T (contents omitted)", dead.Message))
		return &short
	})
}
