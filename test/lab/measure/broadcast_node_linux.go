package main

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const smallSize = 4 << 10

// broadcastRole makes a node a member of a group, or on host 0 its owner, which has Size bytes to broadcast.
type broadcastRole struct{ Host, Size int }

type arrival struct {
	Host    int
	At      time.Time
	Correct bool
}

type smallMedians struct{ Broadcast, AskAll time.Duration }

const (
	startCommand     nodeproc.Command[[]string, nodeproc.None]  = "start"     // the group, at these addresses
	refCommand       nodeproc.Command[nodeproc.None, rma.Ref]   = "ref"       // to the owner's data
	getCommand       nodeproc.Command[rma.Ref, time.Duration]   = "get"       // all of it
	broadcastCommand nodeproc.Command[nodeproc.None, time.Time] = "broadcast" // in the background; returns when it began
	smallCommand     nodeproc.Command[int, smallMedians]        = "small"     // so many broadcasts and calls in turn

	arrived nodeproc.Event[arrival] = "arrived"
)

func checksum(data []byte) []byte {
	return binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(data))
}

func (role broadcastRole) kinds(s *nodeproc.Server) map[string]*actor.Props {
	worker := actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *group.Version:
			if sum, ok := m.Message.([]byte); ok {
				arrived.Send(s, arrival{role.Host, time.Now(), string(sum) == string(checksum(m.Data[0]))})
			}
		case []byte:
			c.Respond([]byte{1})
		}
	})
	return map[string]*actor.Props{"worker": group.NewStore(actors.PoolConfig{Limit: role.Size}).Kind(worker)}
}

func (role broadcastRole) serve(n node) {
	s := n.commands
	getCommand.Handle(s, func(ref rma.Ref) (time.Duration, error) {
		memory, began := make([]byte, ref.Len()), time.Now()
		err := n.Get(context.Background(), ref, 0, memory)
		return time.Since(began), err
	})
	serveExchange(n)
	if role.Host == 0 {
		serveOwner(n, role.Size)
	}
}

func serveOwner(n node, size int) {
	s := n.commands
	ctx, data := context.Background(), make([]byte, size)
	must(rand.NewChaCha8([32]byte{}).Read(data))
	ref, sum := n.Ref(must(n.Register(data, rma.RemoteRead))), checksum(data)
	var g *group.Group
	startCommand.Handle(s, func(addresses []string) (nodeproc.None, error) {
		g = must(group.Start(n.Node, group.Config{Kind: "worker", Addresses: addresses}))
		return nodeproc.None{}, g.Wait(ctx, len(addresses))
	})
	refCommand.Handle(s, func(nodeproc.None) (rma.Ref, error) { return ref, nil })
	broadcastCommand.Handle(s, func(nodeproc.None) (time.Time, error) {
		began := time.Now()
		go g.Broadcast(ctx, sum, ref) //nolint:errcheck // the members report their copies
		return began, nil
	})
	smallCommand.Handle(s, func(rounds int) (smallMedians, error) {
		var broadcasts, calls []time.Duration
		timed := func(f func()) time.Duration {
			time.Sleep(5 * time.Millisecond) // the bucket refills, so that the NICs do not hide a difference
			began := time.Now()
			f()
			return time.Since(began)
		}
		small := must(ref.Slice(0, smallSize))
		for range rounds {
			broadcasts = append(broadcasts, timed(func() { try(g.Broadcast(ctx, nil, small)) }))
			calls = append(calls, timed(func() { must(group.AskAll[[]byte](ctx, g, data[:smallSize])) }))
		}
		return smallMedians{lab.Median(broadcasts), lab.Median(calls)}, nil
	})
}
