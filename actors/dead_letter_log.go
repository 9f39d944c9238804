package actors

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// omitted stands for a dead letter's message in the log. It names only the type.
type omitted string

// omitPayloadsFromLog keeps protoactor from logging the contents of the dead letters that Railyard causes, unless the system logs at debug
// level. A message can be large or confidential, and any timeout makes a dead letter of its reply.
func omitPayloadsFromLog(system *actor.ActorSystem) {
	protoactor.FilterDeadLetterLog(system, func(dead *actor.DeadLetterEvent) *actor.DeadLetterEvent {
		switch dead.Message.(type) {
		case actor.SystemMessage, actor.IgnoreDeadLetterLogging, *Undecoded, omitted:
			return dead
		}
		log, ctx := system.Logger(), context.Background()
		if !log.Enabled(ctx, slog.LevelInfo) || log.Enabled(ctx, slog.LevelDebug) || !causedByLibrary(dead) {
			return dead
		}
		short := *dead
		short.Message = omitted(fmt.Sprintf("%T (contents omitted)", dead.Message))
		return &short
	})
}

var modulePrefix = strings.TrimSuffix(reflect.TypeFor[Node]().PkgPath(), "actors")

// causedByLibrary reports whether a dead letter that is being published is a call's request or reply, or was sent by Railyard's code. The
// stack tells that for every path, also where protoactor finds the target missing.
func causedByLibrary(dead *actor.DeadLetterEvent) bool {
	if isCall(dead.PID.GetId()) || isCall(dead.Sender.GetId()) {
		return true
	}
	publisher := protoactor.Publisher()
	return slices.ContainsFunc([]string{"actors.", "actors/", "endpoint.", "endpoint/", "group.", "internal/"}, func(library string) bool {
		return strings.HasPrefix(publisher, modulePrefix+library)
	})
}
