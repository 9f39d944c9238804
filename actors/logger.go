package actors

import (
	"context"
	"log/slog"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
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
			attrs = append(attrs, slog.Any(f.Key, value))
		}
	}
	s.to.LogAttrs(context.Background(), level, "railyard: "+entry.Message, attrs...)
	return nil
}

// Sync implements zapcore.Core.
func (systemLog) Sync() error { return nil }
