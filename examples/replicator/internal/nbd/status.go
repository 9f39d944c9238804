package nbd

import (
	"context"
	"errors"
)

// Mapper is a Device that knows its holes. Clients query it through the metadata context base:allocation.
type Mapper interface {
	// Map describes consecutive segments starting at offset. It returns at least one, and may cover less than length, but not more.
	Map(ctx context.Context, offset, length int64) ([]Segment, error)
}

// Segment is a range of a device that is either a hole or may hold data.
type Segment struct {
	Length int64
	Hole   bool // it reads as zeroes
}

const (
	allocationContext = "base:allocation"
	allocationID      = 1
	stateHoleAndZero  = 3
)

// metaContext answers NBD_OPT_LIST_META_CONTEXT and NBD_OPT_SET_META_CONTEXT.
func (c *conn) metaContext(opt option, data []byte) error {
	listing := opt == optListMetaContext
	if !listing {
		c.mapped = nil
	}
	name, queries, ok := parseMetaContext(data)
	h := c.server.find(name)
	switch {
	case !ok:
		return c.refuse(opt, repErrInvalid, "malformed metadata context request")
	case !listing && !c.structured:
		return c.refuse(opt, repErrInvalid, "negotiate structured replies first")
	case h == nil:
		return c.refuse(opt, repErrUnknown, "no such export")
	}
	wanted := listing && len(queries) == 0
	for _, q := range queries {
		wanted = wanted || q == allocationContext || listing && q == "base:"
	}
	if _, can := c.device(h).(Mapper); can && wanted {
		var id uint32
		if !listing {
			c.mapped, id = h, allocationID
		}
		if err := c.option(opt, repMetaContext, append(order.AppendUint32(nil, id), allocationContext...)); err != nil {
			return err
		}
	}
	return c.option(opt, repAck, nil)
}

func parseMetaContext(data []byte) (export string, queries []string, ok bool) {
	export, data, ok = cutString(data)
	if !ok || len(data) < 4 {
		return "", nil, false
	}
	count, data := order.Uint32(data), data[4:]
	for ; count > 0 && ok; count-- {
		var q string
		q, data, ok = cutString(data)
		queries = append(queries, q)
	}
	return export, queries, ok && len(data) == 0
}

// cutString removes a length-prefixed string from the front of data.
func cutString(data []byte) (s string, rest []byte, ok bool) {
	if len(data) < 4 || int64(order.Uint32(data)) > int64(len(data)-4) {
		return "", nil, false
	}
	end := 4 + order.Uint32(data)
	return string(data[4:end]), data[end:], true
}

// A query for one segment first maps firstSpan bytes, and then spanGrowth times as many until the segment ends.
const (
	firstSpan  = 1 << 20
	spanGrowth = 16
)

// mapRange returns at least the segments that a query wants. QEMU asks for one at a time, each time with a length of up to 2 GiB, so the
// work must follow the size of that segment and not of the range.
func mapRange(ctx context.Context, m Mapper, q request) ([]Segment, error) {
	offset := int64(q.offset)
	for span := int64(firstSpan); span < int64(q.length) && q.flags&flagReqOne != 0; span *= spanGrowth {
		segments, err := m.Map(ctx, offset, span)
		if err != nil || len(segments) == 0 || segments[0].Length < span {
			return segments, err
		}
	}
	return m.Map(ctx, offset, int64(q.length))
}

// blockStatus stores the payload of the reply to NBD_CMD_BLOCK_STATUS.
func (c *conn) blockStatus(q request, payload *[]byte) error {
	segments, err := mapRange(c.life, c.device(c.hub).(Mapper), q)
	if err != nil {
		return err
	}
	if len(segments) == 0 {
		return errors.New("nbd: the device returned an empty map")
	}
	if q.flags&flagReqOne != 0 {
		segments = segments[:1]
	}
	b := order.AppendUint32(nil, allocationID)
	for _, s := range segments {
		var state uint32
		if s.Hole {
			state = stateHoleAndZero
		}
		b = order.AppendUint32(order.AppendUint32(b, uint32(s.Length)), state)
	}
	*payload = b
	return nil
}
