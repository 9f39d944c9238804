package session

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

var errClosedByTest = errors.New("closed by the test")

// submit starts or sends one piece of work on the first session. It returns nil for a message.
type submit func(h *rig) *Op

func submitOp(kind OpKind, size, pieces int) submit {
	return func(h *rig) *Op {
		key := h.region.Key()
		o := &Op{Kind: kind, Region: key.Region(), Token: key.Token()}
		var list []rma.Piece
		for i := range pieces {
			list = append(list, rma.Piece{Offset: uint64(2 * i * size), Data: make([]byte, size)})
		}
		o.SetPieces(list)
		h.s[0].Start(h.now, o)
		return o
	}
}

func submitMessage(size int) submit {
	return func(h *rig) *Op {
		s := h.s[0]
		require.NoError(h.t, s.Send(h.now, &Message{Target: s.Intern("target"), Type: s.Intern("type"), Payload: make([]byte, size)}))
		return nil
	}
}

// results returns the errors among the session's effects, by operation. That of a message has the key nil.
func results(t *testing.T, s *Session) map[*Op]error {
	t.Helper()
	all := make(map[*Op]error)
	for _, fx := range s.Effects(nil) {
		if fx.Kind == Completed || fx.Kind == Undelivered {
			require.NotContains(t, all, fx.Op, "reported twice")
			all[fx.Op] = fx.Err
		}
	}
	return all
}

func requireOutcome(t *testing.T, err error, unknown bool) {
	t.Helper()
	require.ErrorIs(t, err, errClosedByTest)
	require.Equal(t, unknown, errors.Is(err, rma.ErrOutcomeUnknown), "%v", err)
}

func TestCloseReportsOnlyTransmittedWorkAsUnknown(t *testing.T) {
	work := map[string]submit{
		"small put": submitOp(Put, 100, 1), "large put": submitOp(Put, 200<<10, 1), "vectored put": submitOp(Put, 8<<10, 3),
		"get": submitOp(Get, 100, 1), "vectored get": submitOp(Get, 100, 3),
		"small message": submitMessage(100), "large message": submitMessage(wire.MaxInline + 1),
	}
	for name, start := range work {
		for _, stage := range []string{"queued", "planned and not written", "being written", "written"} {
			t.Run(name+" "+stage, func(t *testing.T) {
				h := newRig(t, 0, 1)
				s, g := h.s[0], h.gens[0][0]
				o := start(h)
				flush := &Op{Kind: Flush}
				s.Start(h.now, flush)
				h.carryOut(0)
				var plan rma.Gather
				if stage != "queued" {
					require.True(t, filled(g, h.now, &plan))
				}
				switch stage {
				case "planned and not written":
					require.NoError(t, g.Wrote(h.now, &plan, 0))
				case "written":
					require.NoError(t, g.Wrote(h.now, &plan, plan.Size()))
				}
				s.Close(h.now, errClosedByTest)
				if stage == "being written" {
					require.NoError(t, g.Wrote(h.now, &plan, plan.Size()))
				}
				got, unknown := results(t, s), stage == "being written" || stage == "written"
				requireOutcome(t, got[o], unknown)
				requireOutcome(t, got[flush], unknown)
				require.False(t, filled(g, h.now, &plan), "a closed session writes nothing")
			})
		}
	}
}

func TestCloseFailsWorkBehindAFenceWithThePlainCause(t *testing.T) {
	h := newRig(t, 0, 1)
	h.stopped = h.gens[0][0]
	sent := h.put(100, nil)
	fenced := h.put(100, func(o *Op) { o.Fence = true })
	h.s[0].Close(h.now, errClosedByTest)
	requireOutcome(t, h.outcome(sent), true)
	requireOutcome(t, h.outcome(fenced), false)
	requireOutcome(t, h.outcome(h.put(100, nil)), false)
}

func TestCloseDoesNotConfirmACancel(t *testing.T) {
	t.Run("stream", func(t *testing.T) {
		h := newRig(t, 0, 1)
		h.stopped = h.gens[0][0]
		o := h.put(32<<10, nil)
		h.s[0].Cancel(h.now, o)
		h.requireOpen(o, "the target has not answered")
		h.s[0].Close(h.now, errClosedByTest)
		requireOutcome(t, h.outcome(o), true)
	})
	t.Run("RDMA writes after the verdict", func(t *testing.T) {
		h, o, g := canceledPutWithOpenWrites(t)
		h.s[0].Close(h.now, errClosedByTest)
		h.requireOpen(o, "the NIC still reads the source")
		g.Drained(h.now)
		requireOutcome(t, h.outcome(o), true)
	})
}

// The target checks each piece of a vectored put on its own, so one refusal does not stop the pieces on other rails.
func TestRefusedVectoredPutIsCanceledBeforeItFails(t *testing.T) {
	h := newRig(t, 0, 1)
	g := h.gens[0][0]
	h.stopped = g
	o := submitOp(Put, 8<<10, 3)(h)
	h.settle()
	h.s[0].ops.handleRefusals(wire.Refusals(nil).Add(wire.Refusal{Frame: 3, Op: o.ID, Code: wire.CodeBounds}), g.out.acked)
	h.requireOpen(o, "other pieces may still land")
	h.s[0].cancels.handleVerdict(wire.Verdict{Op: o.ID, Code: wire.CodeCanceled})
	require.ErrorIs(t, h.outcome(o), rma.ErrBounds)
}

// The rest of a half-written frame may be readable again later, so the message can still be delivered.
func TestFaultInTransmittedLargeMessageIsUnknown(t *testing.T) {
	for _, transmitted := range []bool{false, true} {
		h := newRig(t, 0, 1)
		s := h.s[0]
		h.stopped = h.gens[0][0]
		submitMessage(wire.MaxInline + 1)(h)
		if transmitted {
			h.settle()
		}
		s.ops.fault(s.large.sending[0])
		err := results(t, s)[nil]
		require.ErrorIs(t, err, rma.ErrFault)
		require.Equal(t, transmitted, errors.Is(err, rma.ErrOutcomeUnknown), "%v", err)
	}
}
