package relay

import (
	"encoding/binary"
	"io"
)

// Service names the streams between relays. A stream carries a hello, a welcome, and then plain NBD. A change of these messages needs a
// new name.
const Service = "nbd-relay/1"

type hello struct {
	Token  uint64 // 0 for a new session
	Shared bool   // newer sessions do not fence this one
}

type welcome struct {
	Token, Epoch uint64
	Writer       uint64 // the largest token that has written
}

func send[M hello | welcome](to io.Writer, m M) error { return binary.Write(to, binary.BigEndian, m) }

func receive[M hello | welcome](from io.Reader) (m M, err error) {
	err = binary.Read(from, binary.BigEndian, &m)
	return m, err
}
