package local

import "github.com/asynkron/protoactor-go/actor"

// Decoding holds the place of a message, alone or in an envelope, while another goroutine decodes it. It may enter only the mailbox of an
// actor for which AwaitsDecoding is true. Whoever passes it anywhere else calls Decoded first.
type Decoding struct {
	done    chan struct{}
	message any
	err     error
}

// NewDecoding returns a placeholder, whose Finish must be called once.
func NewDecoding() *Decoding { return &Decoding{done: make(chan struct{})} }

// Finish sets the result. The caller has reported an error.
func (d *Decoding) Finish(message any, err error) {
	d.message, d.err = message, err
	close(d.done)
}

// Done returns a channel that is closed once there is a result.
func (d *Decoding) Done() <-chan struct{} { return d.done }

// Wait returns the result.
func (d *Decoding) Wait() (message any, err error) {
	<-d.done
	return d.message, d.err
}

// DecodingIn returns the placeholder that a message is, or has in its envelope, or else nil.
func DecodingIn(message any) *Decoding {
	d, _ := actor.UnwrapEnvelopeMessage(message).(*Decoding)
	return d
}

// Decoded waits for the message that a placeholder stands for. ok is false if that cannot be decoded. Any other message stays as it is.
func Decoded(message any) (_ any, ok bool) {
	d := DecodingIn(message)
	if d == nil {
		return message, true
	}
	decoded, err := d.Wait()
	if envelope, wrapped := message.(*actor.MessageEnvelope); wrapped && err == nil {
		return &actor.MessageEnvelope{Header: envelope.Header, Message: decoded, Sender: envelope.Sender}, true
	}
	return decoded, err == nil
}

// AwaitsDecoding reports whether the process will wait for the placeholder when it takes that from its mailbox.
func AwaitsDecoding(p actor.Process, d *Decoding) bool {
	l := follow(p)
	if l != nil {
		l.decoded.Store(new(d.done))
	}
	return l != nil
}

// awaitDecoded delays a Terminated, which passes the mailbox, until the messages that were posted before it are ready for the actor.
func (l *Life) awaitDecoded(message any) {
	if _, ok := message.(*actor.Terminated); ok {
		if done := l.decoded.Load(); done != nil {
			<-*done
		}
	}
}

// invokeDecoded gives the actor a message that its mailbox has seen only as a placeholder. As in a mailbox, a batch follows its contents.
// If the actor panics on one of those, the rest are posted, to be handled after the supervisor's decision.
func (l *Life) invokeDecoded(message any) {
	if batch, ok := actor.UnwrapEnvelopeMessage(message).(actor.MessageBatch); ok {
		rest := batch.GetMessages()
		defer func() {
			for _, m := range rest {
				l.process.SendUserMessage(l.Self, m)
			}
		}()
		for len(rest) > 0 {
			m := rest[0]
			rest = rest[1:]
			l.invokeDecoded(m)
		}
	}
	l.InvokeUserMessage(message)
}
