package app

import (
	"log/slog"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/bench/internal/cell"
)

const (
	population = 10_000
	// Protoactor's remote has no backpressure, so a sender waits for a reply after each burst. All bursts together are at most inFlight.
	maxBurst = 4000
	inFlight = 32_000
	timeout  = time.Minute
)

// NewSystem returns a stock actor system that logs nothing.
func NewSystem() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
}

func name(i int) string { return "a" + strconv.Itoa(i) }

// Spawn starts the server's actors. They echo strings and count bytes.
func Spawn(s cell.Setup, system *actor.ActorSystem, options ...actor.PropsOption) error {
	var props [64]*actor.Props
	for i := range props {
		counter := s.Tally.Counter(0)
		props[i] = actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *wrapperspb.StringValue:
				ctx.Respond(m)
			case *wrapperspb.BytesValue:
				counter.Add(int64(len(m.Value)))
			}
		}, options...)
	}
	for i := range population {
		if _, err := system.Root.SpawnNamed(props[i%len(props)], name(i)); err != nil {
			return err
		}
	}
	return nil
}

// everyone returns the PIDs of the server's actors.
func everyone(s cell.Setup) []*actor.PID {
	pids := make([]*actor.PID, population)
	for i := range pids {
		pids[i] = actor.NewPID(s.Peer.Address, name(i))
	}
	return pids
}

// Send drives the loads Ask, Spray and One.
func Send(s cell.Setup, system *actor.ActorSystem) (func() error, error) {
	if s.Spec.Load == cell.Ask {
		return Callers(s, func() (Step, error) {
			request, counter := wrapperspb.String(strings.Repeat("x", int(s.Spec.Size))), s.Tally.Counter(0)
			return func() error {
				defer counter.Add(s.Spec.Size)
				return system.Root.RequestFuture(actor.NewPID(s.Peer.Address, name(rand.IntN(population))), request, timeout).Wait()
			}, nil
		})
	}
	pids := everyone(s)
	burst, spray := min(maxBurst, inFlight/s.Spec.Callers), s.Spec.Load == cell.Spray
	return Callers(s, func() (Step, error) {
		message, to := wrapperspb.Bytes(make([]byte, s.Spec.Size)), pids[rand.IntN(population)]
		return func() error {
			for range burst {
				if spray {
					to = pids[rand.IntN(population)]
				}
				system.Root.Send(to, message)
			}
			return system.Root.RequestFuture(to, wrapperspb.String(""), timeout).Wait()
		}, nil
	})
}
