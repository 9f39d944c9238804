package world

import (
	"bytes"
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

const (
	// AnnouncementSize is the size of each message that follows from an upload, apart from a Flow.Manifest.
	AnnouncementSize = 64
	// messagesPerUpload counts the put, its announcement, the reply, and the message that passes it on.
	messagesPerUpload = 4
	// uploadAttempts allows for a restart, and for an attempt in the old session by a writer that has missed the goodbye.
	uploadAttempts = 3
)

// spoil changes a byte in each page of a region, so that it matches no payload until all of it has been written again.
func spoil(region []byte) {
	for i := 0; i < len(region); i += 4 * program.KiB {
		region[i] = 0xff
	}
}

// upload puts and announces, and begins again after an error, once the target has a process that hands out keys.
func (s *sender) upload(draft history.Message) {
	w, target := s.w, &s.w.fates[draft.To]
	for range uploadAttempts {
		put := w.offer(draft)
		if s.tryUpload(put) {
			w.mark(put, &put.Confirmed, "confirmed")
			return
		}
		for w.happened(&target.Leaving) && !w.happened(&target.Back) {
			time.Sleep(100 * time.Millisecond)
		}
		if w.happened(&w.fates[s.From].Leaving) {
			return
		}
	}
}

// tryUpload reports whether the writer has seen no error.
func (s *sender) tryUpload(put *history.Message) bool {
	w, ctx := s.w, context.Background()
	owner, store := w.latest[put.To].Load(), actor.NewPID(s.address, w.actorName(s.To, 0))
	owner.reserved.Store(put.ID, true)
	var notify *actor.PID
	if s.Announce == program.ByNotification {
		notify = store
	}
	if err := s.Operate(ctx, s.address, owner.keys[s.flow], w.payload(put), program.Put, notify); err != nil {
		s.fail(put, err)
		return false
	}
	s.complete(put)
	if notify != nil {
		return true
	}
	draft := history.Message{Flow: s.flow, Op: program.Post, Size: max(s.Manifest, AnnouncementSize), From: put.From, To: put.To,
		Sender: s.name, Actor: store.Id, Target: s.To, Parent: put.ID, Call: history.None}
	if s.Announce == program.ByMessage {
		m := w.offer(draft)
		s.root.Send(store, &note{w.payload(m)})
		w.returned(m)
		return !w.happened(&m.Failed)
	}
	draft.Op = program.Future
	call := w.offer(draft)
	future := s.root.RequestFuture(store, &note{w.payload(call)}, forever)
	w.returned(call)
	s.await(call, future)
	return w.happened(&call.Completed) && w.happened(&put.Read) // Read stands for the content of the reply
}

// store handles an announcement. The record of a notification is that of its put.
func (p *process) store(c actor.Context, m *history.Message, t *program.Target) {
	w, put := p.w, m
	if m.Op != program.Put {
		put = w.record(m.Parent)
		w.received(m, payloadOf(c.Message()))
		defer w.done(m)
	}
	p.work(t, put.Size)
	if p.gone.Load() {
		return
	}
	if _, known := p.reserved.Load(put.ID); known || !m.Op.Calls() {
		region := w.regions[put.Flow]
		put.Misread = put.Misread || !bytes.Equal(region, w.payload(put))
		spoil(region)
		w.mark(put, &put.Read, "read")
		next, to := p.passOn(c, put, t, program.Post, AnnouncementSize)
		c.Send(to, &note{w.payload(next)})
		w.returned(next)
	}
	if m.Op.Calls() {
		p.reply(m, c.Sender(), AnnouncementSize)
	}
}
