package actors

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"railyard/internal/protoactor"
)

// systemLog passes warnings and errors to the actor system's logger, for a node that has no logger of its own.
type systemLog struct {
	zapcore.LevelEnabler
	to     *slog.Logger
	fields []zap.Field
}

func newSystemLogger(to *slog.Logger) *zap.Logger {
	return zap.New(systemLog{LevelEnabler: zap.WarnLevel, to: to})
}

// With implements zapcore.Core.
func (s systemLog) With(fields []zap.Field) zapcore.Core {
	s.fields = slices.Concat(s.fields, fields)
	return s
}

// Check implements zapcore.Core.
func (s systemLog) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if s.Enabled(entry.Level) {
		return checked.AddCore(entry, s)
	}
	return checked
}

// Write implements zapcore.Core.
func (s systemLog) Write(entry zapcore.Entry, fields []zap.Field) error {
	level := slog.LevelWarn
	if entry.Level > zap.WarnLevel {
		level = slog.LevelError
	}
	values := zapcore.NewMapObjectEncoder()
	var attrs []slog.Attr
	for _, f := range slices.Concat(s.fields, fields) {
		f.AddTo(values)
		if value, ok := values.Fields[f.Key]; ok {
			attrs = append(attrs, slog.Any(f.Key, harmless(value)))
		}
	}
	s.to.LogAttrs(context.Background(), level, "railyard: "+entry.Message, attrs...)
	return nil
}

// withoutEscapes disarms terminal codes. The logger of actor.NewActorSystem quotes other control characters, but passes ESC on, and even
// makes one of the text \x1b.
var withoutEscapes = strings.NewReplacer("\x1b", `\u001b`, `\x1b`, `\u001b`)

// harmless returns a field's value without terminal codes.
func harmless(value any) any {
	switch v := value.(type) {
	case string:
		return withoutEscapes.Replace(v)
	case []any:
		for i := range v {
			v[i] = harmless(v[i])
		}
	}
	return value
}

// Sync implements zapcore.Core.
func (systemLog) Sync() error { return nil }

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
