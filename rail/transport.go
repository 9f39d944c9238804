package rail

import (
	"errors"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/internal/protoactor"
	"railyard/wire"
)

// transport is the actor that holds one generation's connection. It dials, or is given an accepted connection. It attaches that to the
// session, queues the operations that it is sent, and fails with its connection. It does not panic for that,
// because protoactor logs every panic, and a dead path fails on every redial.
//
// Owner: its rail, which supplies a new attempt in child for each restart.
//
// Invariant: Receive never blocks. Blocking work runs under Config.Track, and reports back by message.
type transport struct {
	cfg     *Config
	child   *transportChild
	attempt *attempt
	link    SessionLink // the attempt's, once its connection runs
}

// Receive implements actor.Actor.
func (t *transport) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *Put:
		if t.holds(m.Lane, m.Generation) {
			t.write(m.Op, m.Inline)
		}
	case *Get:
		if t.holds(m.Lane, m.Generation) {
			t.write(m.Op, m.Inline)
		}
	case *Serve:
		if t.holds(m.Lane, m.Generation) {
			t.write(m.Op, m.Inline)
		}
	case *Cancel:
		if t.holds(m.Lane, m.Generation) {
			t.cancel(m.Op)
		}
	case *actor.Started:
		t.start(ctx)
	case *dialRestarted:
		if m.attempt != t.attempt && m.attempt == t.child.attempt.Load() {
			t.start(ctx)
		}
	case *dialed:
		if m.attempt == t.attempt {
			t.attach(ctx, m.link)
		}
	case *broken:
		t.onBroken(ctx, m)
	case *fail:
		if m.attempt == t.attempt {
			protoactor.Fail(ctx, m.failure)
		}
	case *actor.Stopping, *actor.Restarting:
		if t.attempt != nil {
			t.attempt.end(t.attempt.failure(ErrStopped))
		}
	case *actor.Stopped:
	default:
		t.cfg.Logger.Warn("transport actor received an unknown message (send a pointer)",
			zap.String("peer", t.cfg.Peer), zap.Uint16("rail", uint16(t.cfg.ID)), zap.Any("message", m))
	}
}

// write queues operations for the connection's next write, and starts that write unless one is already due.
func (t *transport) write(op any, inline bool) {
	switch {
	case !t.link.Enqueue(op, inline):
	case inline:
		t.attempt.conn.WriteNow()
	default:
		t.attempt.conn.Kick()
	}
}

func (t *transport) cancel(op any) {
	if t.link.EnqueueCancel(op) {
		t.attempt.conn.Kick()
	}
}

// holds reports whether a message is for the running generation. Messages for an earlier one stay in the mailbox across a restart. Like
// those for one that has ended before it ran, they can be dropped, because the session reroutes their work.
func (t *transport) holds(lane wire.RailID, g wire.Generation) bool {
	return t.link != nil && lane == t.cfg.ID && g == t.attempt.generation
}

// start runs the attempt that the rail has prepared.
func (t *transport) start(ctx actor.Context) {
	t.attempt, t.link = t.child.attempt.Load(), nil
	if link := t.child.accepted; link != nil {
		t.attach(ctx, link)
		return
	}
	a, root, self := t.attempt, ctx.ActorSystem().Root, ctx.Self()
	t.cfg.Track(func() {
		link, err := a.dial()
		switch {
		case a.hasEnded():
			// The call that ended the attempt has reported the cause.
		case err != nil:
			root.Send(self, &broken{attempt: a, cause: err})
		default:
			root.Send(self, &dialed{attempt: a, link: link})
		}
	})
}

// attach hands the connection to the session, and starts its reader and writer.
func (t *transport) attach(ctx actor.Context, link SessionLink) {
	a, root, self := t.attempt, ctx.ActorSystem().Root, ctx.Self()
	if !a.attach() {
		return
	}
	t.cfg.Joiner.Attach(t.cfg.ID, a.generation, actor.NewPID(self.Address, self.Id), a.conn) // a copy caches the process
	if !a.run(link, func(err error) { root.Send(self, &broken{attempt: a, cause: err}) }) {
		return
	}
	t.link = link
	ctx.Send(ctx.Parent(), &transportAttached{attempt: a})
}

// onBroken ends the attempt. It reports a failure to the rail, unless this is a candidate that is no longer needed.
func (t *transport) onBroken(ctx actor.Context, m *broken) {
	if m.attempt != t.attempt || t.attempt.hasEnded() {
		return
	}
	if errors.Is(m.cause, ErrNotNeeded) {
		t.attempt.end(m.cause)
		ctx.Send(ctx.Parent(), &candidateNotNeeded{attempt: t.attempt})
		return
	}
	f := t.attempt.failure(m.cause)
	t.attempt.end(f)
	protoactor.Fail(ctx, f)
}
