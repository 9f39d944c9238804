// Package adapter starts a node for package world. It is compiled once for each release, so it may use only the API of v0.2.0.
package adapter

import (
	"context"
	"reflect"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/releases/internal/program"
	"railyard/test/releases/internal/world"
)

type node struct {
	*actors.Node
	root *actor.RootContext
}

// Start is a world.Starter.
func Start(s world.Setup) (world.Node, error) {
	transport, p := kind{s.Host}, s.Program
	cfg := actors.Config{Transports: []rail.Kind{transport}, Secret: []byte("the same in every release"),
		Serializers: []actors.Serializer{s.Serializer}}
	for _, address := range s.Addresses {
		cfg.Rails = append(cfg.Rails, rail.Binding{Kind: transport.Name(), Address: address})
	}
	if p.Scale > 1 {
		cfg.MaxMessage, cfg.Window, cfg.StreamWindow = uint64(p.MaxMessage()), uint64(p.Window()), uint64(p.StreamWindow())
		cfg.MaxOverflow = uint64(p.MaxMemory() / 2)
		if field := reflect.ValueOf(&cfg).Elem().FieldByName("MaxMemory"); field.IsValid() {
			field.SetUint(uint64(p.MaxMemory()))
		}
		if p.Rails == 1 { // there is no rail to fail over to, and heartbeats would take most of the CPU time
			cfg.Health = rail.HealthConfig{Beat: time.Second, Floor: 2 * time.Second, Unmeasured: 2 * time.Second}
		}
	}
	s.System.EventStream.Subscribe(func(event any) {
		if m, ok := event.(*actors.MessageUndelivered); ok {
			s.Undelivered(m.Message, m.Cause)
		}
	})
	n, err := actors.Start(s.System, cfg)
	return node{n, s.System.Root}, err
}

func (n node) Connect(ctx context.Context, address string) error {
	_, err := n.Node.Connect(ctx, address)
	return err
}

func (n node) Expose(buf []byte) ([]byte, error) {
	region, err := n.Register(buf, rma.RemoteWrite)
	if err != nil {
		return nil, err
	}
	return region.Key().MarshalBinary()
}

func (n node) Put(ctx context.Context, address string, key, data []byte, op program.Op) error {
	var k rma.Key
	if err := k.UnmarshalBinary(key); err != nil {
		return err
	}
	e, err := n.Node.Connect(ctx, address)
	if err != nil {
		return err
	}
	if op == program.Fence {
		return e.Put(ctx, k, 0, data, rma.Fence())
	}
	if err = e.Put(ctx, k, 0, data); err == nil && op == program.Flush {
		err = e.Flush(ctx)
	}
	return err
}

func (n node) Call(to *actor.PID, message any) error {
	later, ok := any(n.Node).(interface {
		Ask(context.Context, *actor.PID, any) (any, error)
	})
	if !ok {
		return n.root.RequestFuture(to, message, program.CallPatience).Wait()
	}
	ctx, cancel := context.WithTimeout(context.Background(), program.CallPatience)
	defer cancel()
	_, err := later.Ask(ctx, to, message)
	return err
}

func (n node) AskAsync(to *actor.PID, message any, self *actor.PID) error {
	if later, ok := any(n.Node).(interface {
		AskAsync(context.Context, *actor.PID, any, *actor.PID, any) error
	}); ok {
		return later.AskAsync(context.Background(), to, message, self, nil)
	}
	return n.Send(world.Expired(), to, &actor.MessageEnvelope{Message: message, Sender: self})
}
