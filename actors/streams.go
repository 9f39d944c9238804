package actors

import (
	"context"
	"fmt"
	"net"

	"railyard/actors/internal/stream"
	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/rail"
)

// What becomes of streams; compare with errors.Is. An endpoint's end is rma.ErrEndpointDown, rma.ErrPeerRestarted or
// rma.ErrShutdown.
var (
	// ErrStreamClosed: the other end reads no more.
	ErrStreamClosed = stream.ErrStreamClosed
	// ErrStreamReset: the other end has given the stream up in the middle.
	ErrStreamReset = stream.ErrStreamReset
	// ErrStreamBroken means that bytes which Write had accepted could not be sent. It wraps the cause.
	ErrStreamBroken = stream.ErrStreamBroken
	// ErrStreamProtocol: the peer broke the rules of streams.
	ErrStreamProtocol = stream.ErrStreamProtocol
)

// Why there is no listener, or no stream; compare with errors.Is.
var (
	// ErrServiceInUse: one listener a service.
	ErrServiceInUse = stream.ErrServiceInUse
	// ErrServiceName: a service is named by 1 to 255 bytes.
	ErrServiceName = stream.ErrServiceName
	// ErrNoService: nobody listens there for that service.
	ErrNoService = stream.ErrNoService
	// ErrServiceBusy: the listener's queue, or the node's limit of streams, is full.
	ErrServiceBusy = stream.ErrServiceBusy
)

// Listen takes the streams that peers open to a service of this node, a name of 1 to 255 bytes. The connections are ordered
// streams of bytes over all rails: they survive every rail's death, have a window each, deadlines, and CloseWrite.
//
// Errors: ErrServiceInUse, ErrServiceName, rma.ErrShutdown.
func (n *Node) Listen(service string) (net.Listener, error) { return n.streams.Listen(service) }

// Dial opens a stream to a service of the node at address, and connects to that node if need be. While 1024 streams wait for
// Accept there it retries, as TCP does, for up to Config.SendWait.
//
// Errors are *net.OpError around ErrNoService, ErrServiceBusy, rma.ErrNoRoute, rma.ErrShutdown, rma.ErrEndpointDown,
// rma.ErrPeerRestarted, or ctx's.
func (n *Node) Dial(ctx context.Context, address, service string) (net.Conn, error) {
	return n.streams.Dial(ctx, address, service)
}

// refuseFrame says that a peer's frame was no good.
func (n *Node) refuseFrame(from *endpoint.Endpoint, d *session.Delivery, cause error) {
	n.events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: from.Address(),
		Cause: fmt.Errorf("frame for %q: %w", d.Target.String(), cause)})
}
