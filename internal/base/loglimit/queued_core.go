package loglimit

import (
	"bytes"
	"maps"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// queued returns a logger whose lines pass a new Queue.
func queued(log *zap.Logger) (*zap.Logger, *Queue) {
	q := NewQueue(log.WithOptions(zap.WithCaller(false)))
	return log.WithOptions(zap.WrapCore(func(inner zapcore.Core) zapcore.Core { return queuedCore{inner, q} })), q
}

// queuedCore lets the inner core decide at once whether it wants a line, and write it later.
type queuedCore struct {
	zapcore.Core
	queue *Queue
}

// With implements zapcore.Core.
func (c queuedCore) With(fields []zap.Field) zapcore.Core {
	return queuedCore{c.Core.With(fields), c.queue}
}

// Check implements zapcore.Core.
func (c queuedCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	inner := c.Core.Check(entry, nil)
	if inner == nil {
		return checked
	}
	l := &wantedLine{queuedCore: c, inner: inner}
	l.outer = checked.AddCore(entry, l)
	return l.outer
}

// wantedLine is the core of one line. The logger adds the caller, the stack and its output for errors to outer, after Check.
type wantedLine struct {
	queuedCore
	inner, outer *zapcore.CheckedEntry
}

// Write implements zapcore.Core.
func (l *wantedLine) Write(entry zapcore.Entry, fields []zap.Field) error {
	l.inner.Entry, l.inner.ErrorOutput = entry, l.outer.ErrorOutput
	kept := snapshot(fields)
	l.queue.Add(func() { l.inner.Write(kept...) })
	return nil
}

// snapshot returns fields that refer to nothing that their caller may change. Errors and the values of zap.Reflect count as constant.
func snapshot(fields []zap.Field) []zap.Field {
	kept := make([]zap.Field, 0, len(fields))
	for _, f := range fields {
		switch f.Type {
		case zapcore.BinaryType, zapcore.ByteStringType:
			f.Interface = bytes.Clone(f.Interface.([]byte))
			kept = append(kept, f)
		case zapcore.StringerType, zapcore.ArrayMarshalerType, zapcore.ObjectMarshalerType, zapcore.InlineMarshalerType:
			values := zapcore.NewMapObjectEncoder()
			f.AddTo(values)
			for _, key := range slices.Sorted(maps.Keys(values.Fields)) {
				kept = append(kept, zap.Any(key, values.Fields[key]))
			}
		default:
			kept = append(kept, f)
		}
	}
	return kept
}
