package hosts

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/snapshot"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// patience bounds each wait.
const patience = time.Minute

var rootless error

func TestMain(m *testing.M) {
	nodeproc.Serve(startNode)
	rootless = lab.Enter()
	m.Run()
}

const (
	askCommand   nodeproc.Command[request, string]       = "ask" // returns the name of the node that answers
	drainCommand nodeproc.Command[string, nodeproc.None] = "drain"
	stateCommand nodeproc.Command[nodeproc.None, state]  = "state"
)

type request struct {
	To    string
	Bytes int
	// Native sends a Go value that no serializer takes.
	Native bool
}

// state is a node's rails to all peers, and the warnings and failures that it has published.
type state struct {
	Rails   []snapshot.Rail
	Trouble []string
}

// startNode runs in the node's process.
func startNode(s *nodeproc.Server, rails []string) (string, error) {
	cfg := actors.Config{Secret: []byte("the secret of the hosts lab"), OutageLimit: 2 * patience}
	cfg.Health.Floor, cfg.Health.Ceiling = patience, patience // a starved machine must not cause a failover
	for _, text := range rails {
		b, err := rail.ParseBinding(text)
		if err != nil {
			return "", err
		}
		cfg.Rails = append(cfg.Rails, b)
	}
	system := actors.NewSystem(nodeproc.Quiet())
	n, err := actors.Start(system, cfg)
	if err != nil {
		return "", err
	}
	askCommand.Handle(s, func(r request) (string, error) {
		var message any = make([]byte, r.Bytes)
		if r.Native {
			message = r
		}
		reply, err := system.Root.RequestFuture(actor.NewPID(r.To, "name"), message, patience).Result()
		name, _ := reply.([]byte)
		return string(name), err
	})
	drainCommand.Handle(s, func(nic string) (nodeproc.None, error) {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		return nodeproc.None{}, n.Drain(ctx, nic)
	})
	trouble := collectTrouble(n.Events().Subscribe(context.Background()))
	stateCommand.Handle(s, func(nodeproc.None) (state, error) {
		now := state{Trouble: trouble()}
		for _, e := range n.Snapshot().Endpoints {
			now.Rails = append(now.Rails, e.Rails...)
		}
		return now, nil
	})
	_, err = system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case []byte, request:
			c.Respond([]byte(n.Address()))
		}
	}), "name")
	return n.Address(), err
}

func collectTrouble(events <-chan rail.Event) func() []string {
	var mu sync.Mutex
	var list []string
	go func() {
		for e := range events {
			// On a starved machine an acceptor may report that it hears nothing, whatever the health settings are.
			starved := e.Kind == rail.RailSuspect && strings.Contains(e.String(), "hears nothing")
			if !starved && slices.Contains([]rail.EventKind{rail.DeviceWarning, rail.RailSuspect, rail.RailDown}, e.Kind) {
				mu.Lock()
				list = append(list, e.String())
				mu.Unlock()
			}
		}
	}()
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(list)
	}
}
