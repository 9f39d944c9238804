package wire

// Beat is a heartbeat and the answer to the peer's. It is uncounted and never resent. One without Seq and Echo says that
// its sender is still delivering what it has read from this connection.
type Beat struct {
	Seq  uint64
	Echo uint64 // the newest seq of the peer that this answers; 0: none
	Held uint64 // nanoseconds between hearing that seq and this answer
	Seen uint64 // the highest count of the peer's Acks that was processed on this generation
	// Clock is as in Ack.
	Clock uint64
	// Speed is that of the sender's NIC in bytes per second, or 0 if unknown. Turn numbers the session among the sender's busy ones.
	Speed uint64
	Turn  uint16
	// Width is 1 if the sender has measured the rail to be as fast as any, 2 if far slower, and otherwise 0.
	Width uint8
}

// Append appends the frame. It does not allocate where b has room.
func (f *Beat) Append(b []byte) []byte {
	b, head := appendHeader(b, Header{Kind: KindBeat})
	le.PutUint64(head[8:], f.Seq)
	le.PutUint64(head[16:], f.Echo)
	le.PutUint64(head[24:], f.Held)
	le.PutUint64(head[32:], f.Seen)
	le.PutUint64(head[40:], f.Clock)
	le.PutUint64(head[48:], f.Speed)
	le.PutUint16(head[56:], f.Turn)
	head[58] = f.Width
	return b
}

// ParseBeat reads the frame. It does not allocate.
func ParseBeat(h Header, head []byte) (Beat, error) {
	if err := (frame{h, head, nil}).check(KindBeat, 59); err != nil {
		return Beat{}, err
	}
	return Beat{
		Seq:   le.Uint64(head[8:]),
		Echo:  le.Uint64(head[16:]),
		Held:  le.Uint64(head[24:]),
		Seen:  le.Uint64(head[32:]),
		Clock: le.Uint64(head[40:]),
		Speed: le.Uint64(head[48:]),
		Turn:  le.Uint16(head[56:]),
		Width: head[58],
	}, nil
}

// Credit raises what the receiver may send in messages. It is absolute: a repeated or late one
// changes nothing.
type Credit struct {
	Granted uint64 // total bytes of messages since the epoch began
}

// Append appends the frame.
func (f *Credit) Append(b []byte) []byte {
	b, head := appendHeader(b, Header{Kind: KindCredit})
	le.PutUint64(head[8:], f.Granted)
	return b
}

// ParseCredit reads the frame.
func ParseCredit(h Header, head []byte) (Credit, error) {
	if err := (frame{h, head, nil}).check(KindCredit, 16); err != nil {
		return Credit{}, err
	}
	return Credit{Granted: le.Uint64(head[8:])}, nil
}
