package actors_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"railyard/actors"
	"railyard/internal/support/bubble"
	"railyard/rail"
	"railyard/rail/railtest"
)

// slowLog is a log whose lines wait until a time.
type slowLog struct {
	slog.Handler
	mu       sync.Mutex
	until    time.Time
	messages []string
}

func (l *slowLog) stall(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until = time.Now().Add(d)
}

func (l *slowLog) write(message string) {
	l.mu.Lock()
	until := l.until
	l.mu.Unlock()
	time.Sleep(max(time.Until(until), time.Millisecond))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages = append(l.messages, message)
}

func (l *slowLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.messages, "\n")
}

func (*slowLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

func (l *slowLog) Handle(_ context.Context, r slog.Record) error {
	l.write(r.Message)
	return nil
}

func (l *slowLog) Write(line []byte) (int, error) {
	l.write(string(line))
	return len(line), nil
}

// withEachLogger gives test a system and a configuration whose logs are slow.
func withEachLogger(t *testing.T, test func(*testing.T, *slowLog, *actor.ActorSystem, actors.Config)) {
	for _, name := range []string{"slog", "zap"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				log, kind := new(slowLog), railtest.NewNetwork().Kind()
				system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(log) }))
				cfg := actors.Config{Transports: []rail.Kind{kind}, Rails: []rail.Binding{{Kind: kind.Name(), Address: "a:1"}}, Insecure: true}
				if name == "zap" {
					cfg.Logger = zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), zapcore.AddSync(log), zap.InfoLevel))
				}
				test(t, log, system, cfg)
				time.Sleep(2 * time.Hour) // the writer ends
			})
		})
	}
}

// loseMessage makes a node log a warning, and protoactor a dead letter.
func loseMessage(t *testing.T, n *actors.Node) {
	n.ActorSystem().Root.Send(actor.NewPID("nowhere:1", "store"), struct{}{})
	synctest.Wait()
	require.NotEmpty(t, n.Snapshot().Actors.Losses)
}

func TestShutdownWritesWhatAStalledLogHasHeldBack(t *testing.T) {
	withEachLogger(t, func(t *testing.T, log *slowLog, system *actor.ActorSystem, cfg actors.Config) {
		own := system.Logger()
		n, err := actors.Start(system, cfg)
		require.NoError(t, err)
		log.stall(15 * time.Second)
		began := time.Now()
		loseMessage(t, n)
		require.Zero(t, time.Since(began))
		require.NoError(t, n.Shutdown(within(t, 25*time.Second)))
		require.Contains(t, log.String(), "messages lost")
		require.Contains(t, log.String(), "[DeadLetter]")
		require.Same(t, own, system.Logger())
	})
}

func TestShutdownEndsThoughTheLogStaysStalled(t *testing.T) {
	for limit, want := range map[time.Duration]time.Duration{3 * time.Second: 3500 * time.Millisecond, 0: 11 * time.Second} {
		withEachLogger(t, func(t *testing.T, log *slowLog, system *actor.ActorSystem, cfg actors.Config) {
			n, err := actors.Start(system, cfg)
			require.NoError(t, err)
			log.stall(time.Hour)
			loseMessage(t, n)
			ctx, began := t.Context(), time.Now()
			if limit > 0 {
				ctx = within(t, limit)
			}
			require.NoError(t, n.Shutdown(ctx))
			require.Less(t, time.Since(began), want)
		})
	}
}

func TestFailedStartHasWrittenItsLines(t *testing.T) {
	withEachLogger(t, func(t *testing.T, log *slowLog, system *actor.ActorSystem, cfg actors.Config) {
		cfg.Setup = func(n *actors.Node) error {
			loseMessage(t, n)
			return errors.New("no database")
		}
		_, err := actors.Start(system, cfg)
		require.Error(t, err)
		require.Contains(t, log.String(), "messages lost")
	})
}

func TestTheApplicationsOwnLinesAreNotQueued(t *testing.T) {
	withEachLogger(t, func(t *testing.T, log *slowLog, system *actor.ActorSystem, cfg actors.Config) {
		n, err := actors.Start(system, cfg)
		require.NoError(t, err)
		system.Logger().Error("about to exit")
		require.Contains(t, log.String(), "about to exit")
		require.NoError(t, n.Shutdown(t.Context()))
	})
}
