package actors

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/internal/base/textfile"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
)

const longest = time.Duration(math.MaxInt64)

func slowEcho(c actor.Context) {
	if m, ok := c.Message().([]byte); ok {
		time.Sleep(time.Second)
		if c.Sender() != nil {
			c.Respond(m)
		}
	}
}

func TestLongestDurationsMeanNever(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, change := range map[string]func(*Config){
		"OutageLimit":  func(c *Config) { c.OutageLimit = longest },
		"CancelWait":   func(c *Config) { c.CancelWait = longest },
		"SendWait":     func(c *Config) { c.SendWait = longest },
		"ShutdownWait": func(c *Config) { c.ShutdownWait = longest },
		"Ceiling":      func(c *Config) { c.Health.Ceiling = longest },
		"Floor":        func(c *Config) { c.Health.Floor, c.Health.Ceiling = longest, longest },
		"IdleBeat":     func(c *Config) { c.Health.IdleBeat = longest },
		"ProcessBeat":  func(c *Config) { c.Health.ProcessBeat = longest },
		"Glance":       func(c *Config) { c.Health.Glance, c.Health.Late = longest, longest },
		"Stall":        func(c *Config) { c.Health.Stall = math.MaxInt },
		"Beat": func(c *Config) {
			c.Health = rail.HealthConfig{Beat: longest - 1, IdleBeat: longest, Floor: longest, Ceiling: longest}
		},
		"Policy": func(c *Config) {
			c.Policy = supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
				return supervision.Directive{Action: supervision.Restart, Delay: longest}
			})
		},
	} {
		runVirtually(t, name, func(t *testing.T) {
			core, warnings := observer.New(zap.WarnLevel)
			logged := func(c *Config) { c.Logger = zap.New(core) }
			a, b := node(t, secondRail, change, logged), node(t, secondRail, change, logged)
			echo := b.ActorSystem().Root.Spawn(actor.PropsFromFunc(slowEcho, ShedAfter(longest)))
			ctx, cancel := context.WithTimeout(t.Context(), longest)
			defer cancel()
			near, far := openStream(t, a, b)
			for range 3 {
				require.NoError(t, a.Send(ctx, actor.NewPID(b.Address(), echo.Id), []byte("first")))
				_, err := a.Ask(ctx, actor.NewPID(b.Address(), echo.Id), []byte("request"))
				require.NoError(t, err)
				transfer(t, near, far, 2*DefaultStreamWindow)
				time.Sleep(20 * time.Second)
			}
			require.Empty(t, warnings.All())
			require.NoError(t, a.Shutdown(ctx))
		})
	}
}

func TestRailsThatAHandshakeCanList(t *testing.T) {
	rails := slices.Repeat([]rail.Binding{rail.TCP("127.0.0.1:0")}, wire.MaxDevices+1)
	system := quietSystem()
	defer system.Shutdown()
	_, err := Start(system, Config{Rails: rails})
	require.ErrorIs(t, err, ErrConfig)
	require.ErrorContains(t, err, "256 addresses at most")

	a, b := node(t, func(c *Config) { c.Rails = rails[1:] }), node(t)
	_, err = a.Connect(testContext(t), b.Address())
	require.NoError(t, err)
}

func TestOversizedCredentialFilesAreRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "image")
	require.NoError(t, os.WriteFile(path, []byte("secret"), 0o600))
	require.NoError(t, os.Truncate(path, textfile.MaxSize))
	_, err := SecretFile(path)
	require.NoError(t, err)
	require.NoError(t, os.Truncate(path, 64<<30))
	for _, path := range []string{path, "/dev/zero"} {
		_, err = SecretFile(path)
		require.ErrorContains(t, err, path+": the file is larger than the limit of 16 MiB")
		_, err = TLSFiles(TLSPaths{Certificate: path, Key: path, Authorities: path})
		require.ErrorContains(t, err, "the limit of 16 MiB")
	}
}

func TestErrorsAndLogLinesCutOversizedNames(t *testing.T) {
	virtually(t, func(t *testing.T) {
		core, logs := observer.New(zap.DebugLevel)
		logged := func(c *Config) { c.Logger = zap.New(core) }
		a, b := node(t, logged), node(t, logged)
		huge := strings.Repeat("x", 64<<10)
		const short = 8 << 10
		for name, try := range oversizedUses(a, b.Address(), huge) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err := try(ctx)
			cancel()
			assert.Less(t, len(fmt.Sprint(err)), short, "%s: %.200v", name, err)
			time.Sleep(time.Minute)
			for _, line := range logs.TakeAll() {
				for key, value := range line.ContextMap() {
					assert.Less(t, len(fmt.Sprint(value)), short, "%s: %s of %q", name, key, line.Message)
				}
			}
		}
	})
}

func oversizedUses(a testNode, peer, huge string) map[string]func(context.Context) error {
	uses := map[string]func(context.Context) error{
		"listen":  func(context.Context) error { return errorOf(a.Listen(huge)) },
		"service": func(ctx context.Context) error { return errorOf(a.Dial(ctx, peer, huge)) },
		"kind":    func(ctx context.Context) error { return errorOf(a.Spawn(ctx, peer, huge)) },
		"name":    func(ctx context.Context) error { return errorOf(a.SpawnNamed(ctx, peer, huge, "kind")) },
		"drain":   func(ctx context.Context) error { return a.Drain(ctx, huge) },
		"serializer": func(ctx context.Context) error {
			envelope := &actor.MessageEnvelope{Message: []byte("request")}
			envelope.SetHeader(SerializerHeader, huge)
			return a.Send(ctx, actor.NewPID(peer, "inbox"), envelope)
		},
	}
	for name, address := range map[string]string{"address": huge, "host": huge + ":7400", "port": "host:" + huge} {
		uses["connect to "+name] = func(ctx context.Context) error { return errorOf(a.Connect(ctx, address)) }
		uses["dial "+name] = func(ctx context.Context) error { return errorOf(a.Dial(ctx, address, "service")) }
		uses["spawn at "+name] = func(ctx context.Context) error { return errorOf(a.Spawn(ctx, address, "kind")) }
	}
	for name, pid := range map[string]*actor.PID{
		"id": actor.NewPID(peer, huge), "local id": actor.NewPID(a.Address(), huge),
		"address": actor.NewPID(huge, "inbox"), "host": actor.NewPID(huge+":7400", "inbox"),
	} {
		uses["call "+name] = func(ctx context.Context) error { return errorOf(a.Ask(ctx, pid, []byte("request"))) }
		uses["send to "+name] = func(ctx context.Context) error { return a.Send(ctx, pid, []byte("request")) }
		uses["tell "+name] = func(context.Context) error { a.ActorSystem().Root.Send(pid, []byte("request")); return nil }
	}
	return uses
}

func errorOf[T any](_ T, err error) error { return err }

// Puts that reach Config.MaxOpen are refused. Those of a stream wait, also after its Close and the start of Shutdown.
func TestStreamWaitsAtMaxOpen(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, maxOpen := range []int{1, 2, 100} {
		runVirtually(t, fmt.Sprint(maxOpen), func(t *testing.T) {
			a, b := node(t, secondRail, func(c *Config) { c.MaxOpen = maxOpen }), node(t, secondRail)
			region, err := b.Register(make([]byte, 1<<20), rma.RemoteWrite)
			require.NoError(t, err)
			near, far := openStream(t, a, b)
			e, err := a.Connect(testContext(t), b.Address())
			require.NoError(t, err)
			want, source := make([]byte, 8*DefaultStreamWindow), make([]byte, 1<<20)
			_, _ = rand.Read(want)
			got := make(chan []byte)
			go func() {
				all, err := io.ReadAll(far)
				assert.NoError(t, err)
				got <- all
			}()
			for piece := range slices.Chunk(want, DefaultStreamWindow/2) {
				// Without the fence, two rails would write the same bytes at once.
				for !errors.Is(e.StartPut(region.Key(), 0, source, rma.Fence()).Err(), rma.ErrWindowFull) {
					require.NoError(t, e.Err())
				}
				_, err := near.Write(piece)
				require.NoError(t, err)
			}
			require.NoError(t, near.Close())
			require.NoError(t, a.Shutdown(testContext(t)))
			require.True(t, bytes.Equal(want, <-got))
		})
	}
}
