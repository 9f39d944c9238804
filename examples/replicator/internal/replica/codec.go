package replica

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrCodec is wrapped by errors of Decode.
var ErrCodec = errors.New("replica: malformed message (check the members' versions)")

// coder visits the fields of a message, in both directions: writing, it appends them; reading, it sets them. Numbers are
// uvarints, lists begin with their length.
//
// Invariant: reading, no list is longer than what is left of the bytes.
type coder struct {
	bytes   []byte // what has been written, or what is left to be read
	reading bool
	failed  bool
}

func (c *coder) u64(v *uint64) {
	if !c.reading {
		c.bytes = binary.AppendUvarint(c.bytes, *v)
		return
	}
	x, n := binary.Uvarint(c.bytes)
	if n <= 0 {
		c.failed, c.bytes, *v = true, nil, 0
		return
	}
	*v, c.bytes = x, c.bytes[n:]
}

// number is u64 for the other types of numbers; what does not fit is no message.
func number[T ~int64 | ~uint32 | ~uint16 | ~uint8](c *coder, v *T) {
	x := uint64(*v)
	c.u64(&x)
	if *v = T(x); uint64(*v) != x {
		c.failed = true
	}
}

func (c *coder) flag(v *bool) {
	var x uint64
	if *v {
		x = 1
	}
	if c.u64(&x); x > 1 {
		c.failed = true
	}
	*v = x == 1
}

// list visits the elements of a list.
func list[T any](c *coder, v *[]T, element func(*T)) {
	n := uint64(len(*v))
	c.u64(&n)
	if c.reading {
		if n > uint64(len(c.bytes)) {
			c.failed, n = true, 0
		}
		*v = nil
		if n > 0 {
			*v = make([]T, n)
		}
	}
	for i := range *v {
		element(&(*v)[i])
	}
}

// sums visits numbers that are as large as they can be: four bytes each, little endian.
func (c *coder) sums(v *[]uint32) {
	n := uint64(len(*v))
	c.u64(&n)
	if !c.reading {
		c.bytes = slices.Grow(c.bytes, 4*len(*v))
		for _, s := range *v {
			c.bytes = binary.LittleEndian.AppendUint32(c.bytes, s)
		}
		return
	}
	if n > uint64(len(c.bytes)/4) {
		c.failed, n = true, 0
	}
	*v = nil
	if n > 0 {
		*v = make([]uint32, n)
	}
	for i := range *v {
		(*v)[i] = binary.LittleEndian.Uint32(c.bytes[4*i:])
	}
	c.bytes = c.bytes[4*n:]
}

// blob visits bytes, preceded by their length.
func (c *coder) blob(v *[]byte) {
	n := uint64(len(*v))
	c.u64(&n)
	switch {
	case !c.reading:
		c.bytes = append(c.bytes, *v...)
	case n > uint64(len(c.bytes)):
		c.failed = true
	default:
		*v, c.bytes = append([]byte(nil), c.bytes[:n]...), c.bytes[n:]
	}
}

func (c *coder) content(v *Copy) {
	c.blob(&v.Data)
	number(c, &v.Bad)
	for i := range v.Want {
		number(c, &v.Want[i])
	}
}

// asJSON visits a value as JSON, so that later releases can add fields.
func asJSON[T Hello | Guests](c *coder, v *T) {
	text, err := json.Marshal(v)
	if c.blob(&text); c.reading {
		err = json.Unmarshal(text, v)
	}
	c.failed = c.failed || err != nil
}

func (c *coder) position(p *Position) {
	c.u64(&p.Epoch)
	c.u64(&p.Sequence)
}

func (c *coder) mark(f *FillMark) {
	c.u64(&f.Since)
	c.u64(&f.Below)
	c.u64(&f.At)
}

func (c *coder) history(h *History) {
	list(c, (*[]Era)(h), func(e *Era) {
		c.u64(&e.Epoch)
		c.u64(&e.First)
	})
}

func (c *coder) stream(epoch, stream *uint64) {
	c.u64(epoch)
	c.u64(stream)
}

func (m *Ask) fields(c *coder)     { c.u64(&m.Epoch) }
func (m *Refused) fields(c *coder) { c.u64(&m.Epoch) }
func (m *Open) fields(c *coder)    { c.stream(&m.Epoch, &m.Stream) }
func (m *Broken) fields(c *coder)  { c.stream(&m.Epoch, &m.Stream) }

func (m *Stand) fields(c *coder) {
	c.u64(&m.Epoch)
	c.flag(&m.Whole)
	c.flag(&m.Knows)
	c.position(&m.Last)
}

func (m *Welcome) fields(c *coder) {
	c.stream(&m.Epoch, &m.Stream)
	list(c, &m.Key, func(b *byte) { number(c, b) })
	number(c, &m.Size)
	c.flag(&m.Whole)
	c.position(&m.Last)
	c.history(&m.History)
	c.mark(&m.Fill)
}

func (m *Item) fields(c *coder) {
	c.stream(&m.Epoch, &m.Stream)
	c.u64(&m.Number)
	number(c, &m.Kind)
	number(c, &m.Staged)
	switch m.Kind {
	case RecordItem:
		h := &m.Record
		for _, v := range []*uint64{&h.Epoch, &h.Volume, &h.Sequence, &h.ID, &h.Offset, &h.Length} {
			c.u64(v)
		}
		c.flag(&h.Zero)
		c.sums(&m.Sums)
	case BeginItem:
		c.position(&m.At)
		c.position(&m.Floor)
		c.mark(&m.Plan)
		c.history(&m.History)
	case PartialItem:
		if m.Copy == nil {
			m.Copy = new(Copy)
		}
		c.u64(&m.Extent)
		c.position(&m.At)
		c.content(m.Copy)
	case FetchItem:
		c.u64(&m.Extent)
		c.u64(&m.Round)
	case GrowItem:
		c.u64(&m.Extent)
	case FillItem, ZeroItem:
		c.u64(&m.Extent)
		c.position(&m.At)
	case MarkItem:
		c.mark(&m.Plan)
	case CheckItem, deferredItem:
		c.u64(&m.Extent)
		number(c, &m.Sum)
	case RevokedItem:
		list(c, &m.Revoked, c.u64)
	case GuestsItem:
		if m.Guests == nil {
			m.Guests = new(Guests)
		}
		asJSON(c, m.Guests)
	case EndItem, ListItem:
	default:
		c.failed = true
	}
}

func (m *Dirt) fields(c *coder) {
	c.stream(&m.Epoch, &m.Stream)
	list(c, &m.Extents, c.u64)
}

func (m *Ack) fields(c *coder) {
	c.stream(&m.Epoch, &m.Stream)
	c.u64(&m.Items)
	c.u64(&m.Appended)
	c.u64(&m.Durable)
	c.flag(&m.Whole)
}

func (m *Differs) fields(c *coder) {
	c.stream(&m.Epoch, &m.Stream)
	c.u64(&m.Extent)
}

func (m *Ping) fields(c *coder) { lease(c, &m.Epoch, &m.Sent) }
func (m *Pong) fields(c *coder) { lease(c, &m.Epoch, &m.Sent) }

func lease(c *coder, epoch *uint64, sent *time.Duration) {
	c.u64(epoch)
	number(c, sent)
}

// visit has the fields of a message visited, and gives its type's number. A message that is read is made of its number.
func visit(c *coder, kind byte, m Message) (byte, Message) {
	switch m := m.(type) {
	case Ask:
		m.fields(c)
		return 1, made(c, m)
	case Stand:
		m.fields(c)
		return 2, made(c, m)
	case Refused:
		m.fields(c)
		return 3, made(c, m)
	case Open:
		m.fields(c)
		return 4, made(c, m)
	case Welcome:
		m.fields(c)
		return 5, made(c, m)
	case Item:
		m.fields(c)
		return 6, made(c, m)
	case Dirt:
		m.fields(c)
		return 7, made(c, m)
	case Ack:
		m.fields(c)
		return 8, made(c, m)
	case Differs:
		m.fields(c)
		return 9, made(c, m)
	case Broken:
		m.fields(c)
		return 10, made(c, m)
	case Ping:
		m.fields(c)
		return 11, made(c, m)
	case Pong:
		m.fields(c)
		return 12, made(c, m)
	case Hello:
		asJSON(c, &m)
		return 13, made(c, m)
	case Release:
		c.u64(&m.Epoch)
		return 14, made(c, m)
	case Fetched:
		c.stream(&m.Epoch, &m.Stream)
		c.u64(&m.Round)
		c.content(&m.Copy)
		return 15, made(c, m)
	}
	return visitRest(c, kind, m)
}

// visitRest continues visit with the remaining messages.
func visitRest(c *coder, kind byte, m Message) (byte, Message) {
	switch m := m.(type) {
	case DirtPart:
		(*Dirt)(&m).fields(c)
		return 16, made(c, m)
	case Hold:
		c.stream(&m.Epoch, &m.Size)
		return 17, made(c, m)
	case Held:
		text := []byte(m.Err)
		c.stream(&m.Epoch, &m.Size)
		c.blob(&text)
		m.Err = string(text)
		return 18, made(c, m)
	case compared:
		c.stream(&m.epoch, &m.stream)
		c.u64(&m.count)
		list(c, &m.overtaken, c.u64)
		return 19, made(c, m)
	}
	if int(kind) >= len(kinds) || kinds[kind] == nil {
		c.failed = true
		return 0, nil
	}
	return visit(c, 0, kinds[kind])
}

// made returns a message that was read. One that is written is there already.
func made[M Message](c *coder, m M) Message {
	if c.reading {
		return m
	}
	return nil
}

// kinds are the messages by the numbers of their types.
var kinds = [...]Message{nil, Ask{}, Stand{}, Refused{}, Open{}, Welcome{}, Item{}, Dirt{}, Ack{}, Differs{}, Broken{}, Ping{}, Pong{},
	Hello{}, Release{}, Fetched{}, DirtPart{}, Hold{}, Held{}, compared{}}

// Encode returns the bytes of a message.
func Encode(m Message) []byte {
	c := &coder{bytes: make([]byte, 1, 64)}
	c.bytes[0], _ = visit(c, 0, m)
	return c.bytes
}

// Decode reads a message. The error wraps ErrCodec.
func Decode(b []byte) (Message, error) {
	if len(b) == 0 {
		return nil, fmt.Errorf("%w: it is empty", ErrCodec)
	}
	c := &coder{bytes: b[1:], reading: true}
	_, m := visit(c, b[0], nil)
	if c.failed || len(c.bytes) > 0 {
		return nil, fmt.Errorf("%w: type %d, %d bytes", ErrCodec, b[0], len(b))
	}
	return m, nil
}
