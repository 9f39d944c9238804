package rmaport

import "railyard/rma"

// operationOf returns the operation that a message requests. Messages may be sent by pointer or by value.
func operationOf(message any) (id uint64, c rma.OpConfig, ok bool) {
	if m, ok := as[rma.Put](message); ok {
		return m.ID, rma.OpConfig{Kind: rma.PutOp, Key: m.Key, Offset: m.Offset, Data: m.Data, Options: rma.Apply(m.Options)}, true
	}
	if m, ok := as[rma.Get](message); ok {
		return m.ID, rma.OpConfig{Kind: rma.GetOp, Key: m.Key, Offset: m.Offset, Data: m.Dst, Options: rma.Apply(m.Options)}, true
	}
	if m, ok := as[rma.PutV](message); ok {
		return m.ID, rma.OpConfig{Kind: rma.PutOp, Key: m.Key, Pieces: m.Pieces, Options: rma.Apply(m.Options)}, true
	}
	if m, ok := as[rma.GetV](message); ok {
		return m.ID, rma.OpConfig{Kind: rma.GetOp, Key: m.Key, Pieces: m.Pieces, Options: rma.Apply(m.Options)}, true
	}
	m, ok := as[rma.Flush](message)
	return m.ID, rma.OpConfig{Kind: rma.FlushOp}, ok
}

// cancelOf returns the ID in an rma.Cancel.
func cancelOf(message any) (id uint64, ok bool) {
	m, ok := as[rma.Cancel](message)
	return m.ID, ok
}

func as[T rma.Put | rma.Get | rma.PutV | rma.GetV | rma.Flush | rma.Cancel](message any) (T, bool) {
	if m, ok := message.(*T); ok && m != nil {
		return *m, true
	}
	m, ok := message.(T)
	return m, ok
}

// orphan turns the result that a failed incarnation has not received into the message for its successor.
func orphan(message any) any {
	if done, ok := message.(*rma.Done); ok && done != nil {
		return &rma.Orphaned{ID: done.ID, Err: done.Err}
	}
	return message
}
