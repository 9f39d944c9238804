package session

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"railyard/internal/feature"
	"railyard/rma"
	"railyard/wire"
)

// maxQuick bounds targetState.quick. Further gets are answered with a separate verdict.
const maxQuick = 16 << 10

// getIn serves a get: its bytes travel back like those of a put.
func (s *Session) getIn(g *Generation, f wire.GetRequest) error {
	if s.target.serving[f.Op] != nil {
		return protocolError("duplicate request for get %d", f.Op)
	}
	if len(s.target.serving)-s.target.quick >= s.cfg.PeerMaxOpen {
		return protocolError("more than %d gets at once", s.cfg.PeerMaxOpen)
	}
	region, code := s.regions.Check(rma.Claim{Region: f.Region, Token: f.Token, Want: rma.RemoteRead,
		Offset: f.Offset, Length: f.Length})
	if code != wire.CodeOK || f.Length == 0 {
		s.sayGetDone(f.Op, code)
		return nil
	}
	data, _ := region.Slice(f.Offset, f.Length)
	o := &Op{Kind: Serve, ID: f.Op, Offset: f.Offset, Data: data, User: region, begun: true}
	s.target.serving[f.Op] = o
	if g.unlocked && f.Length <= inlineOp && s.Has(feature.QuickGets) && s.target.quick < min(maxQuick, s.cfg.PeerMaxOpen) {
		o.quick = true
		s.target.quick++
	}
	s.startBulk(o)
	return nil
}

// answersAtOnce reports whether the chunk p can carry the verdict on its get. It must be the whole answer, and is copied before its
// header is written, so that a revocation cannot turn a part of it into padding.
func (g *Generation) answersAtOnce(o *Op, p span) bool {
	return o.quick && g.unlocked && !o.padded && p.n == uint64(o.size()) && (g.card == nil || p.n <= smallOp)
}

// answers returns the gets that are being served, oldest first.
func (t *targetState) answers() []*Op {
	return slices.SortedFunc(maps.Values(t.serving), func(a, b *Op) int { return cmp.Compare(a.ID, b.ID) })
}

// served says the verdict on a get once all its data is acknowledged: so no padding can follow it.
func (s *Session) served(o *Op) {
	delete(s.target.serving, o.ID)
	if o.quick {
		s.target.quick--
	}
	if o.final && o.err() == nil {
		return
	}
	code := wire.CodeOK
	if o.padded || o.region().Revoked() {
		code = wire.CodeRevoked
		if !o.region().Revoked() {
			code = s.faultCode()
		}
	}
	if s.closed == nil {
		s.sayGetDone(o.ID, code)
	}
}

func (s *Session) sayGetDone(id wire.OpID, code wire.Code) {
	it := item{kind: wire.KindGetDone, frames: 1, id: id, code: code}
	if g := s.best(0); g != nil {
		g.queue.counted.push(it)
		s.wakeInline(g, g.queue.brief())
		return
	}
	s.target.verdicts = append(s.target.verdicts, it)
}

// handleGetDone is the verdict on a get of ours.
func (s *Session) handleGetDone(f wire.GetDone) error {
	o := s.origin.ops.get(f.Op)
	if o == nil || o.Kind != Get || o.ended {
		s.handleLateResult(f.Op)
		return nil
	}
	if f.Code != wire.CodeOK {
		s.stats.Refused++
		o.verdict = true
		s.finish(o, &rma.OpError{Op: "get", ID: o.ID, Err: rma.CodeError(f.Code)})
		return nil
	}
	o.verdict = true
	if o.next != uint64(len(o.Data)) {
		return protocolError("get %d finished with %d of %d bytes", f.Op, o.next, len(o.Data))
	}
	s.finishGetIfComplete(o)
	return nil
}

// Answered returns how many small gets the latest read has completed.
func (g *Generation) Answered() int { return g.rx.call.answers }

// handleLateResult notes the verdict on a get that was canceled or has failed here.
func (s *Session) handleLateResult(id wire.OpID) {
	if o := cmp.Or(s.origin.parting[id], s.origin.ops.get(id)); o != nil && o.Kind == Get {
		o.verdict = true
		s.part(o)
	}
}

func (s *Session) finishGetIfComplete(o *Op) {
	switch {
	case o.next > uint64(len(o.Data)):
		s.finish(o, fmt.Errorf("%w: get %d received more bytes than requested", ErrProtocol, o.ID))
	case o.verdict && o.next == uint64(len(o.Data)):
		s.finish(o, nil)
	}
}
