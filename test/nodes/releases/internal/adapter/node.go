// Package adapter starts a node for package world. It is compiled once for each release, so it may use only the API of v0.13.0.
package adapter

import (
	"context"
	"errors"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/nodes/releases/internal/program"
	"railyard/test/nodes/releases/internal/world"
)

type node struct{ *actors.Node }

// Start is a world.Starter.
func Start(s world.Setup) (world.Node, error) {
	transport, p := kind{s.Host}, s.Program
	cfg := actors.Config{Transports: []rail.Kind{transport}, Secret: []byte("the same in every release"),
		Serializers: []actors.Serializer{s.Serializer}, SendWait: p.SendWait, Logger: s.Logger, Kinds: s.Kinds}
	for name, props := range s.MemberKinds {
		cfg.Kinds[name] = memberKind(props)
	}
	for _, address := range s.Addresses {
		cfg.Rails = append(cfg.Rails, rail.Binding{Kind: transport.Name(), Address: address})
	}
	if p.Scale > 1 {
		cfg.MaxMessage, cfg.Window, cfg.StreamWindow = uint64(p.MaxMessage()), uint64(p.Window()), uint64(p.StreamWindow())
		cfg.MaxOverflow = uint64(p.MaxOverflow())
		cfg.MaxMemory = uint64(p.MaxMemory())
	}
	cfg.ControlActors = []string{world.ControlActors}
	s.System.EventStream.Subscribe(func(event any) {
		if m, ok := event.(*actors.MessageUndelivered); ok {
			s.Undelivered(m.Message, m.Cause)
		}
	})
	n, err := actors.Start(s.System, cfg)
	return node{n}, err
}

func (n node) Connect(ctx context.Context, address string) error {
	_, err := n.Node.Connect(ctx, address)
	return err
}

func (n node) Expose(buf []byte) ([]byte, error) {
	region, err := n.Register(buf, rma.RemoteRead|rma.RemoteWrite)
	if err != nil {
		return nil, err
	}
	return region.Key().MarshalBinary()
}

func (n node) Operate(ctx context.Context, address string, key, data []byte, op program.Op, notify *actor.PID) error {
	var k rma.Key
	if err := k.UnmarshalBinary(key); err != nil {
		return err
	}
	e, err := n.Node.Connect(ctx, address)
	if err != nil {
		return err
	}
	if notify != nil {
		return e.Put(ctx, k, 0, data, rma.Notify(notify, data[:world.AnnouncementSize]))
	}
	switch op {
	case program.Flush:
		return e.Flush(ctx)
	case program.Get:
		return e.Get(ctx, k, 0, data)
	case program.Fence:
		return e.Put(ctx, k, 0, data, rma.Fence())
	default:
		return e.Put(ctx, k, 0, data)
	}
}

func (node) Unknown(err error) bool { return errors.Is(err, rma.ErrOutcomeUnknown) }

func (n node) Lost() (count int) {
	for _, messages := range n.Snapshot().Actors.Lost {
		count += int(messages)
	}
	return count
}
