package stream

import (
	"sync"
	"time"

	"railyard/endpoint"
	"railyard/endpoint/flow/outbound"
	"railyard/wire"
)

// Frames travel as system messages. They need none of the session's credit, since each stream has a window of its own.

var messages = sync.Pool{New: func() any { return new(outbound.Message) }}

// send sends a frame to the other end. After a large one it may pause for the rails, so mu must not be held, and writing must.
func (s *stream) send(f *frame) error {
	m := messages.Get().(*outbound.Message)
	payload := f.append(m.Payload[:0])
	*m = outbound.Message{Payload: payload, Target: s.to, Type: s.typ, System: true,
		Urgent: f.urgent}
	if len(f.body) >= bulkFrom {
		m.Wait = outbound.Blocking
	}
	caughtUp, err := s.peer.Send(m)
	*m = outbound.Message{Payload: payload}
	messages.Put(m)
	if caughtUp != nil {
		s.place.burst = 0
		s.awaitRails(caughtUp)
	}
	return err
}

// awaitRails pauses a writer that is ahead of the rails. Its frame has been sent, so the write deadline only ends the pause.
func (s *stream) awaitRails(caughtUp <-chan struct{}) {
	limit := time.NewTimer(outbound.MaxPause)
	defer limit.Stop()
	select {
	case <-caughtUp:
	case <-limit.C:
	case <-s.writeBy.wait():
	}
}

// tell sends a control frame. That fails only if the endpoint has ended, which the stream learns from its table.
func (s *stream) tell(f *frame) { _ = s.send(f) }

// sendTo sends a small frame to a listener, or to a stream that has no open end here.
func sendTo(e *endpoint.Endpoint, target string, f *frame) error {
	_, err := endpoint.PeerOf(e).Send(&outbound.Message{Target: outbound.NewNameOnce(target), Type: outbound.NewName(wire.StreamType),
		System: true, Payload: f.append(make([]byte, 0, maxFrameHead))})
	return err
}

// peer is what a stream needs of an endpoint.Peer.
type peer interface {
	Send(*outbound.Message) (caughtUp <-chan struct{}, err error)
	Silent() bool
	Explain(end, otherwise error) error
}
