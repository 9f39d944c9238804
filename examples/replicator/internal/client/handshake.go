package client

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
)

// Numbers of the protocol.
const (
	magicServer      = 0x4e42444d41474943
	magicOption      = 0x49484156454f5054
	magicReply       = 0x3e889045565a9
	optionGo         = 7
	optionStructured = 8
	optionSetContext = 10
	replyAck         = 1
	replyInfo        = 3
	replyError       = 1 << 31
	infoExport       = 0
	fixedFlags       = 3 // fixed newstyle, no zeroes
)

// ErrHandshake is wrapped where a server is none, or does not have the export.
var ErrHandshake = errors.New("client: NBD handshake failed")

// shake chooses the export, and gives its size in bytes.
func shake(c net.Conn, export string, mapping bool) (size uint64, err error) {
	var hello [18]byte
	if _, err := io.ReadFull(c, hello[:]); err != nil {
		return 0, fmt.Errorf("%w: reading the banner: %w", ErrHandshake, err)
	}
	if binary.BigEndian.Uint64(hello[:]) != magicServer || binary.BigEndian.Uint64(hello[8:]) != magicOption {
		return 0, fmt.Errorf("%w: unexpected banner %x", ErrHandshake, hello)
	}
	if _, err := c.Write(binary.BigEndian.AppendUint32(nil, fixedFlags)); err != nil {
		return 0, fmt.Errorf("%w: sending flags: %w", ErrHandshake, err)
	}
	if mapping {
		if _, err := negotiate(c, optionStructured, nil); err != nil {
			return 0, err
		}
		query := appendString(binary.BigEndian.AppendUint32(appendString(nil, export), 1), "base:allocation")
		if _, err := negotiate(c, optionSetContext, query); err != nil {
			return 0, err
		}
	}
	return negotiate(c, optionGo, append(appendString(nil, export), 0, 0))
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
}

// negotiate sends an option and reads its replies. It returns the export's size if one of them has it.
func negotiate(c net.Conn, option uint32, data []byte) (size uint64, err error) {
	b := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, magicOption), option)
	if _, err := c.Write(appendString(b, string(data))); err != nil {
		return 0, fmt.Errorf("%w: selecting the export: %w", ErrHandshake, err)
	}
	for {
		kind, body, err := reply(c)
		switch {
		case err != nil:
			return 0, err
		case kind&replyError != 0:
			return 0, fmt.Errorf("%w: refused with %#x: %s", ErrHandshake, kind, body)
		case kind == replyAck:
			return size, nil
		case kind == replyInfo && len(body) >= 12 && binary.BigEndian.Uint16(body) == infoExport:
			size = binary.BigEndian.Uint64(body[2:])
		}
	}
}

func reply(c net.Conn) (kind uint32, body []byte, err error) {
	var head [20]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return 0, nil, fmt.Errorf("%w: reading the reply: %w", ErrHandshake, err)
	}
	n := binary.BigEndian.Uint32(head[16:])
	if binary.BigEndian.Uint64(head[:]) != magicReply || n > 1<<16 {
		return 0, nil, fmt.Errorf("%w: unexpected reply %x", ErrHandshake, head)
	}
	body = make([]byte, n)
	if _, err := io.ReadFull(c, body); err != nil {
		return 0, nil, fmt.Errorf("%w: reading the reply body: %w", ErrHandshake, err)
	}
	return binary.BigEndian.Uint32(head[12:]), body, nil
}
