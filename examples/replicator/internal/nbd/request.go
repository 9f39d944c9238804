package nbd

import (
	"errors"

	"railyard/examples/replicator/internal/spare"
)

// request is one request as it came.
type request struct {
	flags   uint16
	command command
	cookie  uint64
	offset  uint64
	length  uint32
}

func parseRequest(head [requestLength]byte) request {
	return request{
		flags:   order.Uint16(head[4:]),
		command: command(order.Uint16(head[6:])),
		cookie:  order.Uint64(head[8:]),
		offset:  order.Uint64(head[16:]),
		length:  order.Uint32(head[24:]),
	}
}

// room is how many bytes a request that was checked needs while it is in flight.
func (q request) room() int {
	switch q.command {
	case cmdRead, cmdWrite:
		return int(q.length)
	default:
		return 0
	}
}

func (q request) fua() bool { return q.flags&flagFUA != 0 }

const whyStopping = "the server is shutting down"

// check says what is wrong with a request, if something is.
func (c *conn) check(q request) (code, string) {
	if c.stopping.Load() {
		return codeShutdown, whyStopping
	}
	e := &c.hub.export
	allowed := flagFUA // it may be on any request, and means something for some
	writes := false
	switch q.command {
	case cmdRead:
		if c.structured {
			allowed |= flagDF
		}
	case cmdWriteZeroes:
		allowed |= flagNoHole
		writes = true
	case cmdWrite, cmdTrim:
		writes = true
	case cmdBlockStatus:
		if c.mapped != c.hub {
			return codeInvalid, "no metadata context was negotiated"
		}
		allowed |= flagReqOne
	case cmdFlush, cmdCache:
	default:
		return codeInvalid, "unsupported command"
	}
	switch {
	case q.flags&^allowed != 0:
		return codeInvalid, "unsupported command flags"
	case q.command == cmdFlush:
		if q.offset != 0 || q.length != 0 {
			return codeInvalid, "a flush takes no range"
		}
		return codeOK, ""
	case writes && e.ReadOnly:
		return codePermission, "the export is read-only"
	}
	return c.checkRange(q)
}

func (c *conn) checkRange(q request) (code, string) {
	low := uint64(c.hub.export.MinBlock) - 1
	size := uint64(c.size)
	switch {
	case q.length == 0:
		return codeInvalid, "zero-length request"
	case q.offset > size || uint64(q.length) > size-q.offset:
		if q.command == cmdWrite || q.command == cmdWriteZeroes {
			return codeNoSpace, "beyond the end of the export"
		}
		return codeInvalid, "the range goes beyond the end of the export"
	case (q.offset|uint64(q.length))&low != 0:
		return codeInvalid, "not a multiple of the smallest block size"
	case (q.command == cmdRead || q.command == cmdWrite) && int64(q.length) > int64(c.cfg.MaxPayload):
		return codeInvalid, "request too large"
	}
	return codeOK, ""
}

// perform carries a request out and answers it. The payload is given back, unless the device has kept it.
func (c *conn) perform(q request, payload *[]byte) {
	if q.command == cmdRead {
		payload = spare.Take(int(q.length))
	}
	kept := false
	if q.command == cmdBlockStatus {
		payload, kept = new([]byte), true // not from the pool
	}
	defer func() {
		if payload != nil && !kept {
			spare.Give(payload)
		}
	}()
	err := c.carryOut(q, payload, &kept)
	switch {
	case c.stopping.Load() && (errors.Is(err, ErrGone) || err != nil && c.life.Err() != nil):
		c.answerError(q, codeShutdown, whyStopping)
	case errors.Is(err, ErrGone), errors.Is(err, errFenced):
		c.kill(err) // not answered: whether it has happened is not known here
	case c.life.Err() != nil && !c.stopping.Load(): // nobody is there to be answered
	case err != nil:
		c.answerError(q, codeOf(err), err.Error())
	case q.command == cmdBlockStatus:
		c.answered(c.out.send(*payload, func(head []byte) []byte { return chunk(head, chunkStatus, q.cookie, len(*payload)) }))
	case q.command == cmdRead && c.structured:
		c.answered(c.out.data(q.cookie, q.offset, *payload))
	case q.command == cmdRead:
		c.answered(c.out.simple(q.cookie, codeOK, *payload))
	default:
		c.answered(c.out.simple(q.cookie, codeOK, nil))
	}
}

// carryOut has the device do it.
func (c *conn) carryOut(q request, payload *[]byte, kept *bool) error {
	device := c.device(c.hub)
	from, length := int64(q.offset), int64(q.length)
	switch q.command {
	case cmdRead:
		return device.ReadAt(c.life, *payload, from)
	case cmdFlush:
		return device.Flush(c.life)
	case cmdBlockStatus:
		return c.blockStatus(q, payload)
	case cmdCache:
		if p, ok := device.(Prefetcher); ok {
			return p.Prefetch(c.life, from, length)
		}
		return nil
	default:
		return c.carryOutWrite(q, payload, kept)
	}
}

// carryOutWrite does what changes the device, in its turn.
func (c *conn) carryOutWrite(q request, payload *[]byte, kept *bool) error {
	device := c.device(c.hub)
	from, length := int64(q.offset), int64(q.length)
	s, err := c.hub.enter(c.life, c, from, from+length)
	if err != nil {
		return err
	}
	defer c.hub.leave(s)
	switch q.command {
	case cmdWrite:
		w := Write{Conn: c.generation, Cookie: q.cookie, Offset: from, Data: *payload, FUA: q.fua(), kept: kept}
		return device.WriteAt(c.life, w)
	case cmdTrim:
		return device.Trim(c.life, c.rangeOf(q))
	default:
		return device.WriteZeroes(c.life, c.rangeOf(q))
	}
}

func (c *conn) rangeOf(q request) Range {
	return Range{
		Conn: c.generation, Cookie: q.cookie, Offset: int64(q.offset), Length: int64(q.length),
		FUA: q.fua(), Allocate: q.flags&flagNoHole != 0,
	}
}
