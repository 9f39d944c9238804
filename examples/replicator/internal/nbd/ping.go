package nbd

import "errors"

// A client that is killed while the server does not read cannot say so: its kernel keeps the FIN behind the unsent requests, and goes
// on answering keepalives. Only data makes that kernel reset the connection (RFC 1122, 4.2.2.13). NBD has no message that a server may
// send unasked, but all replies begin alike, so the server sends the next one's first bytes early, one for each ping.

// maxPings is the length of that beginning: the magic number, and the first byte of the flags or of the error, which is 0.
const maxPings = 5

var errNoPing = errors.New("nbd: the queue is full, and the client has been pinged too often since the last reply")

// pinger is a Session.Device that needs to know whether the client of a waiting request is still there.
type pinger interface {
	// UsePing is called before the first request. The function may be called only while a request is in the device.
	UsePing(ping func() error)
}

// ping makes sure that the socket will show whether the client has closed its end. It blocks while the client does not read.
func (c *conn) ping() error {
	sent, err := c.out.sendEarly()
	if err == nil && !sent && c.budget.exhausted() { // otherwise the reader is going to see the end
		return errNoPing
	}
	return err
}

// sendEarly sends one more byte of the next reply, and reports whether there was one that it could know.
func (r *replies) sendEarly() (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.early == maxPings {
		return false, nil
	}
	var start [maxPings]byte
	order.PutUint32(start[:], magicSimple)
	if r.structured {
		order.PutUint32(start[:], magicStructured)
	}
	_ = r.buffer.WriteByte(start[r.early]) // errors are sticky, and Flush returns them
	r.early++
	return true, r.buffer.Flush()
}
