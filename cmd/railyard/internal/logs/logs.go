package logs

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Flags of a command that logs.
type Flags struct{ Level, Format string }

// Add makes the flags.
func (f *Flags) Add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.Level, "log-level", "info", "log `LEVEL`: debug, info, warn or error")
	flags.StringVar(&f.Format, "log-format", "console", "log `FORMAT`: console or json")
}

// Log is a logger whose level may change while it is used.
type Log struct {
	*zap.Logger
	Level *zap.AtomicLevel
}

// New makes a log of what the flags say, a line an entry.
func (f *Flags) New(out io.Writer) (Log, error) {
	level, err := zap.ParseAtomicLevel(f.Level)
	if err != nil {
		return Log{}, fmt.Errorf("--log-level %q: must be debug, info, warn or error", f.Level)
	}
	var encoder zapcore.Encoder
	switch f.Format {
	case "console":
		c := zap.NewDevelopmentEncoderConfig()
		c.CallerKey = ""
		encoder = zapcore.NewConsoleEncoder(c)
	case "json":
		c := zap.NewProductionEncoderConfig()
		c.EncodeTime = zapcore.RFC3339NanoTimeEncoder
		encoder = zapcore.NewJSONEncoder(c)
	default:
		return Log{}, fmt.Errorf("--log-format %q: must be console or json", f.Format)
	}
	return Log{zap.New(zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(out)), level)), &level}, nil
}
