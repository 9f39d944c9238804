package memberlist

import (
	"cmp"
	"context"
	"log"
	"strings"

	"go.uber.org/zap"

	"railyard/internal/base/loglimit"
)

// newLog returns a rate-limited logger for the library, which logs every invalid packet. to may be nil.
func newLog(to *zap.Logger) (_ *log.Logger, stop func()) {
	limited := loglimit.Wrap(cmp.Or(to, zap.NewNop()))
	return log.New(lineWriter{limited.Logger}, "", 0), func() { limited.Close(context.Background()) }
}

// lineWriter puts each line into a field, because the limit counts by message.
type lineWriter struct{ log *zap.Logger }

// Write implements io.Writer.
func (w lineWriter) Write(line []byte) (int, error) {
	w.log.Info("memberlist", zap.String("line", strings.TrimSpace(string(line))))
	return len(line), nil
}
