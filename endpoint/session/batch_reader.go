package session

import "railyard/wire"

// lockedRecords is the number of messages up to which decoding under the lock is cheaper than a pause.
const lockedRecords = 8

// pauseToDecode pauses for the messages at the front of b, the buffered part of a batch, if that is worthwhile.
func (g *Generation) pauseToDecode(b []byte) bool {
	if p := &g.rx.pause; p.stuck {
		p.stuck = false
	} else if g.unlocked && g.rx.batchN > lockedRecords && len(b) > 0 && wire.Tag(b[0]) == wire.TagMessage {
		p.task = taskDecode
	}
	return g.Paused()
}

// decodeRun appends the messages at the front of b to rx.deliver, without the lock. It leaves every other record, and every error,
// to parseRecord.
func (g *Generation) decodeRun(b []byte) {
	var rec wire.Record
	var d Delivery
	for p := &g.rx.pause; p.frames < g.rx.batchN; p.frames++ {
		n, _ := rec.Read(b[p.bytes:])
		endsShort := p.bytes+n == g.rx.batch && p.frames+1 < g.rx.batchN
		if n == 0 || rec.Tag != wire.TagMessage || endsShort || !rec.Again && g.envelope(&d, &rec) != nil {
			p.stuck = true
			return
		}
		p.bytes += n
		g.rx.deliver = append(g.rx.deliver, d)
		g.rx.deliver[len(g.rx.deliver)-1].Payload = rec.Payload
	}
}

// admitRun accounts for the messages that decodeRun has appended, and keeps those that are due.
func (g *Generation) admitRun(p *pause) (err error) {
	rx := &g.rx
	rx.r, rx.batch, rx.batchN = rx.r+p.bytes, rx.batch-p.bytes, rx.batchN-p.frames
	g.acks.ackBytes += p.bytes
	kept := len(rx.deliver) - p.frames
	for i := kept; i < len(rx.deliver) && g.s.closed == nil; i++ {
		d := &rx.deliver[i]
		if p.inline {
			known := &g.s.recv.peerNames
			d.Target, d.Sender, d.Type = known.canonical(d.Target), known.canonical(d.Sender), known.canonical(d.Type)
		}
		var due bool
		if due, err = g.admitMessage(d); err != nil {
			break
		}
		if rx.parsed++; !due {
			continue
		}
		if kept != i {
			rx.deliver[kept] = *d
		}
		kept++
	}
	clear(rx.deliver[kept:])
	rx.deliver = rx.deliver[:kept]
	return err
}

// canonical returns the table's record of an inline name, or n if there is none.
func (t *names) canonical(n *Name) *Name {
	if n != nil && n.slot == 0 {
		if known := t.byString[n.S]; known != nil {
			return known
		}
	}
	return n
}
