package nbd

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// This file: from the first byte until the client has chosen an export.

var (
	errAborted   = errors.New("nbd: client aborted the handshake")
	errTooLong   = errors.New("nbd: too many handshake options")
	errPipelined = errors.New("nbd: plaintext data after STARTTLS")
)

// negotiate leads the handshake. It has succeeded once the client has an export.
func (c *conn) negotiate() error {
	if err := c.deadline(time.Now().Add(c.cfg.Handshake)); err != nil {
		return err
	}
	hello := order.AppendUint64(nil, magicServer)
	hello = order.AppendUint64(hello, magicOption)
	hello = order.AppendUint16(hello, flagFixedNewstyle|flagNoZeroes)
	if _, err := c.net.Write(hello); err != nil {
		return fmt.Errorf("nbd: sending the banner: %w", err)
	}
	var flags [4]byte
	if _, err := io.ReadFull(c.in, flags[:]); err != nil {
		return fmt.Errorf("nbd: reading client flags: %w", err)
	}
	answer := order.Uint32(flags[:])
	if answer&^clientFlags != 0 {
		return fmt.Errorf("nbd: unsupported client flags %#x", answer)
	}
	c.noZeroes = answer&uint32(flagNoZeroes) != 0
	for range maxOptions {
		opt, data, err := c.readOption()
		if err != nil {
			return err
		}
		if answer&uint32(flagFixedNewstyle) == 0 && opt != optExportName {
			return fmt.Errorf("nbd: option %d needs fixed newstyle", opt)
		}
		if err := c.consider(opt, data); err != nil {
			return err
		}
		if c.hub != nil {
			return c.deadline(time.Time{})
		}
	}
	return errTooLong
}

// tooBig stands in for the data of an option that was longer than what any option needs, and was passed over.
var tooBig = []byte("too big")

func (c *conn) readOption() (option, []byte, error) {
	var head [optionLength]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return 0, nil, fmt.Errorf("nbd: reading an option: %w", err)
	}
	if magic := order.Uint64(head[:]); magic != magicOption {
		return 0, nil, fmt.Errorf("nbd: invalid option magic %#x", magic)
	}
	opt, length := option(order.Uint32(head[8:])), order.Uint32(head[12:])
	if length > drainedOption {
		return 0, nil, fmt.Errorf("nbd: option %d has %d bytes", opt, length)
	}
	if length > maxOption {
		if _, err := io.CopyN(io.Discard, c.in, int64(length)); err != nil {
			return 0, nil, fmt.Errorf("nbd: option %d ended early: %w", opt, err)
		}
		return opt, tooBig, nil
	}
	data := make([]byte, length)
	if _, err := io.ReadFull(c.in, data); err != nil {
		return 0, nil, fmt.Errorf("nbd: the data of option %d ended early: %w", opt, err)
	}
	return opt, data, nil
}

// consider answers one option.
func (c *conn) consider(opt option, data []byte) error {
	big := len(data) > 0 && &data[0] == &tooBig[0]
	switch {
	case opt == optAbort:
		_ = c.option(opt, repAck, nil) // the client may have gone
		return errAborted
	case opt == optExportName:
		return c.byName(data, big)
	case c.cfg.RequireTLS && !c.secure && opt != optStartTLS:
		return c.refuse(opt, repErrTLSRequired, "start TLS first")
	case c.stopping.Load() && (c.secure || !c.cfg.RequireTLS): // a server that requires TLS must accept STARTTLS
		return c.refuse(opt, repErrShutdown, whyStopping)
	case opt == optStartTLS:
		return c.startTLS(data)
	case big:
		return c.refuse(opt, repErrTooBig, "option too large")
	}
	switch opt {
	case optList:
		return c.list(data)
	case optStructuredReply:
		if len(data) != 0 {
			return c.refuse(opt, repErrInvalid, "this option takes no data")
		}
		c.structured = true
		return c.option(opt, repAck, nil)
	case optListMetaContext, optSetMetaContext:
		return c.metaContext(opt, data)
	case optInfo, optGo:
		return c.info(opt, data)
	default:
		return c.refuse(opt, repErrUnsup, "unsupported option")
	}
}

// startTLS makes the connection a TLS one. Whatever was agreed on before is forgotten.
func (c *conn) startTLS(data []byte) error {
	switch {
	case len(data) != 0:
		return c.refuse(optStartTLS, repErrInvalid, "STARTTLS takes no data")
	case c.secure:
		return c.refuse(optStartTLS, repErrInvalid, "TLS is already active")
	case c.cfg.TLS == nil:
		return c.refuse(optStartTLS, repErrPolicy, "this server has no certificate")
	case c.in.Buffered() > 0: // it could be somebody else's, put in front of what the client says under TLS
		return errPipelined
	}
	if err := c.option(optStartTLS, repAck, nil); err != nil {
		return err
	}
	inner := tls.Server(c.net, c.cfg.TLS)
	if err := inner.HandshakeContext(c.life); err != nil { // the deadline of the whole handshake applies
		return fmt.Errorf("nbd: TLS handshake: %w", err)
	}
	c.wrap(inner)
	c.secure, c.structured, c.mapped = true, false, nil
	return nil
}

// wrap reads and writes through another layer from here on.
func (c *conn) wrap(inner *tls.Conn) {
	c.net = inner
	c.in = bufio.NewReaderSize(inner, readAhead)
	c.out.reset(inner)
}

// option sends one reply to an option.
func (c *conn) option(opt option, reply optReply, data []byte) error {
	b := order.AppendUint64(make([]byte, 0, optionLength+4+len(data)), magicOptReply)
	b = order.AppendUint32(b, uint32(opt))
	b = order.AppendUint32(b, uint32(reply))
	b = order.AppendUint32(b, uint32(len(data)))
	if _, err := c.net.Write(append(b, data...)); err != nil {
		return fmt.Errorf("nbd: replying to option %d: %w", opt, err)
	}
	return nil
}

// refuse answers with an error, and the words for it. The handshake goes on.
func (c *conn) refuse(opt option, reply optReply, why string) error {
	return c.option(opt, reply, []byte(why))
}

// unavailable returns the error for a client that may have no export now. The text is empty if it may.
func (c *conn) unavailable() (optReply, string) {
	switch {
	case c.stopping.Load():
		return repErrShutdown, whyStopping
	case c.excess:
		return repErrPolicy, fmt.Sprintf("this server takes at most %d connections", c.cfg.Connections)
	}
	return repErrUnknown, c.session.Unavailable
}

// byName is the old way to an export, which has no reply for errors.
func (c *conn) byName(name []byte, big bool) error {
	h := c.server.find(string(name))
	switch _, why := c.unavailable(); {
	case why != "":
		return fmt.Errorf("nbd: no export for the client: %s", why)
	case c.cfg.RequireTLS && !c.secure:
		return errors.New("nbd: client requested an export without the required TLS")
	case big || h == nil:
		return fmt.Errorf("nbd: unknown export %.64q", name)
	case h.export.MinBlock > blockSizeEveryoneHas:
		return fmt.Errorf("nbd: client requested the export %q without negotiating its block size", h.export.Name)
	}
	c.enter(h)
	b := order.AppendUint64(nil, uint64(c.size))
	b = order.AppendUint16(b, h.export.flags(c.structured))
	if !c.noZeroes {
		b = append(b, make([]byte, zeroesAfterExport)...)
	}
	if _, err := c.net.Write(b); err != nil {
		return fmt.Errorf("nbd: replying to EXPORT_NAME: %w", err)
	}
	return nil
}

func (c *conn) list(data []byte) error {
	if len(data) != 0 {
		return c.refuse(optList, repErrInvalid, "LIST takes no data")
	}
	for _, h := range c.server.hubs {
		b := order.AppendUint32(nil, uint32(len(h.export.Name)))
		b = append(b, h.export.Name...)
		if err := c.option(optList, repServer, append(b, h.export.Description...)); err != nil {
			return err
		}
	}
	return c.option(optList, repAck, nil)
}

// info answers INFO and GO; after a GO that was acknowledged the export is the connection's.
func (c *conn) info(opt option, data []byte) error {
	name, wants, ok := parseInfo(data)
	if !ok {
		return c.refuse(opt, repErrInvalid, "inconsistent option lengths")
	}
	if reply, why := c.unavailable(); why != "" {
		return c.refuse(opt, reply, why)
	}
	h := c.server.find(name)
	if h == nil {
		return c.refuse(opt, repErrUnknown, "unknown export")
	}
	e := &h.export
	if e.MinBlock > blockSizeEveryoneHas && opt == optGo && !slices.Contains(wants, infoBlockSize) {
		return c.refuse(opt, repErrBlockSizeReqd, "block size negotiation is required: the minimum exceeds 512 bytes")
	}
	b := order.AppendUint16(nil, infoExport)
	b = order.AppendUint64(b, uint64(c.device(h).Size()))
	replies := [][]byte{order.AppendUint16(b, e.flags(c.structured))}
	if slices.Contains(wants, infoName) {
		replies = append(replies, append(order.AppendUint16(nil, infoName), e.Name...))
	}
	if slices.Contains(wants, infoDescription) && e.Description != "" {
		replies = append(replies, append(order.AppendUint16(nil, infoDescription), e.Description...))
	}
	if slices.Contains(wants, infoBlockSize) {
		b := order.AppendUint16(nil, infoBlockSize)
		b = order.AppendUint32(b, uint32(e.MinBlock))
		b = order.AppendUint32(b, uint32(e.Preferred))
		replies = append(replies, order.AppendUint32(b, uint32(c.cfg.MaxPayload)))
	}
	for _, r := range replies {
		if err := c.option(opt, repInfo, r); err != nil {
			return err
		}
	}
	if opt == optGo {
		c.enter(h)
	}
	return c.option(opt, repAck, nil)
}

// enter makes the export the connection's. That is before the client hears of it: a connection that a client makes after it has heard
// is a newer one.
func (c *conn) enter(h *hub) {
	c.size, c.hub = c.device(h).Size(), h
	if c.generation = c.session.Generation; c.generation == 0 {
		c.generation = c.server.generations.Add(1)
	}
	h.join(c)
}

// parseInfo takes the data of INFO and GO apart: a name with its length, a count, and that many numbers of what is asked for.
func parseInfo(data []byte) (name string, wants []uint16, ok bool) {
	if len(data) < 6 {
		return "", nil, false
	}
	n := order.Uint32(data)
	rest := data[4:]
	if n > longestString || int(n) > len(rest)-2 {
		return "", nil, false
	}
	name, rest = string(rest[:n]), rest[n:]
	count := int(order.Uint16(rest))
	if rest = rest[2:]; len(rest) != 2*count {
		return "", nil, false
	}
	for ; len(rest) > 0; rest = rest[2:] {
		wants = append(wants, order.Uint16(rest))
	}
	return name, wants, true
}
