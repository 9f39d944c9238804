package rma

// PID names the actor that Notify tells; *actor.PID is one.
type PID interface {
	GetAddress() string
	GetId() string
}

// Option changes one operation. Fence, Notify and Unhurried make them.
type Option func(*Options)

// Options is what a list of Option comes to.
type Options struct {
	// NotifyPID gets NotifyMessage after all bytes of the put are visible; nil: nobody.
	NotifyPID     PID
	NotifyMessage any
	// Fence orders the operation after everything before it to the same peer.
	Fence bool
	// Unhurried lets the end of the operation be told a little later.
	Unhurried bool
}

// Notify has the actor at the target told by message after all bytes of the put are visible there,
// and not at all if the put is canceled or refused. It means nothing for a get.
func Notify(pid PID, message any) Option {
	return func(o *Options) { o.NotifyPID, o.NotifyMessage = pid, message }
}

// Fence orders the operation after everything that was started before it to the same peer. The
// caller does not wait.
//
// It waits for earlier operations to end, not to succeed: a put with Fence and Notify notifies even if an
// earlier put was refused. To notify only once several pieces have all landed, use a vectored put.
func Fence() Option { return fence }

func fence(o *Options) { o.Fence = true }

// Unhurried says that nobody waits for the end of a put: it may be told some milliseconds later, together with something else. That saves
// a packet, and a wake-up at both ends, where the actor that Notify tells answers anyway.
func Unhurried() Option { return unhurried }

func unhurried(o *Options) { o.Unhurried = true }

// Apply adds the options up; of two Notify the last one counts, and nil ones are skipped.
// With no options it does not allocate.
func Apply(opts []Option) Options {
	if len(opts) == 0 {
		return Options{}
	}
	return apply(opts)
}

// apply is apart because its Options escapes to the heap: whoever passes none must not pay for it.
func apply(opts []Option) Options {
	var o Options
	for _, opt := range opts {
		if opt != nil {
			opt(&o)
		}
	}
	return o
}
