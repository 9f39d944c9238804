package session

import "bytes"

// Loan lets a session send a large message from its sender's memory. The sender gets that back when the message is delivered, or earlier
// in exchange for a copy:
//
//	Send ─▶ open ─▶ delivered ───────────────────────────▶ repaid
//	         └────▶ Exchange ─▶ Repay, once no write reads it ─┘
//
// Owner: the session that has taken the message.
type Loan struct {
	op     *Op // nil until a session has taken the message
	repaid bool
}

// Repaid reports whether the session that took the message no longer refers to the sender's memory.
func (l *Loan) Repaid() bool { return l.repaid }

// Exchange makes the session use a copy of the payload from now on, and recycle it like Message.Lent. Repay must follow.
func (s *Session) Exchange(l *Loan, copied []byte) {
	if o := l.op; o != nil && o.message().loan != nil {
		o.Data, o.message().loan, o.message().lent = copied, nil, true
	}
}

// Repay follows Exchange, and reports whether the sender has its memory back. It does not while a write of the message is in progress.
func (s *Session) Repay(l *Loan) bool {
	if o := l.op; o != nil {
		if o.pins > 0 {
			return false
		}
		s.ops.detach(o)
	}
	return true
}

// endLoan follows the delivery of a large message that nothing refers to.
func (o *Op) endLoan() {
	if m := o.message(); m.loan != nil {
		o.Data = nil
		m.loan.repaid = true
	}
}

// reportedPayload returns the payload of a large message for a report, which may outlive its sender's call.
func (o *Op) reportedPayload() []byte {
	if o.message().loan != nil {
		return bytes.Clone(o.Data)
	}
	return o.Data
}
