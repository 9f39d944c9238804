package membership

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"railyard/actors"
	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
)

const (
	// placeholder is every member's address in memberlist, which wants an IP address. It is never dialed: the transport goes by the
	// members' names, which are their node addresses.
	placeholder = "127.0.0.1:1"
	// maxQueued bounds the packets, and the signals, that wait to be processed. Further ones are dropped.
	maxQueued = 4096
)

var errNoName = errors.New("membership: a member's name is needed")

// transport carries packets and signals as messages, and memberlist's connections as streams. It implements
// memberlist.NodeAwareTransport.
type transport struct {
	ctx      context.Context
	node     *actors.Node
	hooks    *nodeapi.Hooks
	patience time.Duration // for one message
	listener net.Listener
	packets  chan *memberlist.Packet
	signals  chan *clusterpb.Signal
	streams  chan net.Conn
}

func newTransport(ctx context.Context, n *actors.Node, hooks *nodeapi.Hooks, patience time.Duration) (*transport, error) {
	listener, err := n.Listen(nodeapi.MembersID)
	if err != nil {
		return nil, err
	}
	t := &transport{ctx: ctx, node: n, hooks: hooks, patience: patience, listener: listener,
		packets: make(chan *memberlist.Packet, maxQueued), signals: make(chan *clusterpb.Signal, maxQueued), streams: make(chan net.Conn)}
	root := n.ActorSystem().Root
	receiver, err := root.SpawnNamed(actor.PropsFromFunc(t.receive), nodeapi.MembersID)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	go t.accept()
	go func() {
		<-n.Done() // until then, late packets would become dead letters
		root.Stop(receiver)
	}()
	return t, nil
}

func (t *transport) receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *clusterpb.Packet:
		select {
		case t.packets <- &memberlist.Packet{Buf: m.GetData(), From: t.listener.Addr(), Timestamp: time.Now()}:
		default:
		}
	case *clusterpb.Signal:
		select {
		case t.signals <- m:
		default:
		}
	}
}

func (t *transport) accept() {
	for {
		conn, err := t.listener.Accept()
		if err != nil {
			return
		}
		peer, _, _ := strings.Cut(conn.RemoteAddr().String(), "/")
		if err := t.hooks.Authorize(peer, string(proto.MessageName(new(clusterpb.Records)))); err != nil {
			t.hooks.Log.Warn("a peer may not join the cluster", zap.String("peer", peer), zap.Error(err))
			_ = conn.Close()
			continue
		}
		select {
		case t.streams <- conn:
		case <-t.ctx.Done():
			_ = conn.Close()
		}
	}
}

// send delivers a message or drops it, like a datagram. It connects first, so that the message does not wait for an absent node's next
// process.
func (t *transport) send(address string, message proto.Message) {
	t.sendWithin(t.ctx, address, message)
}

func (t *transport) sendWithin(ctx context.Context, address string, message proto.Message) {
	ctx, cancel := context.WithTimeout(actors.FailFast(ctx), t.patience)
	defer cancel()
	if _, err := t.node.Connect(ctx, address); err == nil {
		_ = t.node.Send(ctx, actor.NewPID(address, nodeapi.MembersID), message)
	}
}

// WriteToAddress implements memberlist.NodeAwareTransport. It never waits.
func (t *transport) WriteToAddress(packet []byte, to memberlist.Address) (time.Time, error) {
	go t.send(to.Name, &clusterpb.Packet{Data: slices.Clone(packet)})
	return time.Now(), nil
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(to memberlist.Address, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(actors.FailFast(t.ctx), limit)
	defer cancel()
	conn, err := t.node.Dial(ctx, to.Name, nodeapi.MembersID)
	if err != nil {
		return nil, err
	}
	return dialed{conn}, nil
}

// dialed is a stream that closes itself when a write fails. memberlist does not close one whose label it cannot write, so the node would
// otherwise keep the stream and its ended session forever.
type dialed struct{ net.Conn }

// Write implements net.Conn.
func (d dialed) Write(b []byte) (int, error) {
	n, err := d.Conn.Write(b)
	if err != nil {
		_ = d.Close() // err says more
	}
	return n, err
}

// Shutdown implements memberlist.Transport.
func (t *transport) Shutdown() error { return t.listener.Close() }

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// WriteTo implements memberlist.Transport.
func (*transport) WriteTo([]byte, string) (time.Time, error) { return time.Time{}, errNoName }

// DialTimeout implements memberlist.Transport.
func (*transport) DialTimeout(string, time.Duration) (net.Conn, error) { return nil, errNoName }

// FinalAdvertiseAddr implements memberlist.Transport. It returns placeholder.
func (*transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1), 1, nil
}
