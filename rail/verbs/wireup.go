//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// wireUpTime bounds connection setup from the call of Run. The peer may begin later.
const wireUpTime = 10 * time.Second

// recordSize is the size of the queue pair parameters that each end sends.
const recordSize = 64

// isReady is the last byte of connection setup. It means that the sender's queue pair is ready to receive.
const isReady = 'R'

// isReadyForTests takes its place with the feature "early-fences". The address and key of the sender's scratch buffer follow it.
const isReadyForTests = 'T'

// needsGRH is a flag in the record's byte for Remote.Initiates. A peer that does not know it merely allows more reads than we issue.
const needsGRH = 0x80

// record encodes the queue pair parameters, in little endian.
func record(r Remote) []byte {
	b := make([]byte, recordSize)
	le := binary.LittleEndian
	copy(b, "rywire01")
	le.PutUint32(b[8:], r.Queue)
	le.PutUint32(b[12:], r.Packet)
	le.PutUint16(b[16:], r.LID)
	b[18], b[19] = r.Initiates, r.Answers // a peer without offers sends 0, and ignores them
	if r.Global && r.Initiates > 0 {
		b[18] |= needsGRH
	}
	le.PutUint32(b[20:], r.MTU)
	copy(b[24:40], r.GID[:])
	le.PutUint32(b[40:], receives)
	le.PutUint32(b[44:], slotSize)
	return b
}

// parseRecord decodes them. Both ends must have the same number and size of receives.
func parseRecord(b []byte) (r Remote, err error) {
	le := binary.LittleEndian
	mine := record(r)
	if string(b[:8]) != string(mine[:8]) || string(b[40:]) != string(mine[40:]) {
		return r, fmt.Errorf("malformed queue pair parameters %x: %w", b, ErrWireUp)
	}
	r = Remote{Queue: le.Uint32(b[8:]), Packet: le.Uint32(b[12:]), LID: le.Uint16(b[16:]), MTU: le.Uint32(b[20:]), GID: GID(b[24:40]),
		Initiates: b[18] &^ needsGRH, Global: b[18]&needsGRH != 0, Answers: b[19]}
	if r.Queue > packetMask || r.Packet > packetMask || r.MTU < 1 || r.MTU > 5 {
		return r, fmt.Errorf("invalid queue pair parameters %+v: %w", r, ErrWireUp)
	}
	return r, nil
}

// wireUp creates the queue pair and connects it to the peer's. It reports whether the peer accepts offers.
func (c *Conn) wireUp() (peerReads bool, err error) {
	if err := c.ctl.SetDeadline(time.Now().Add(wireUpTime)); err != nil {
		return false, err
	}
	if c.state.Load() == over { // the line above may have replaced the deadline that fail has set
		return false, os.ErrClosed
	}
	if err := c.hearGreeting(); err != nil {
		return false, err
	}
	if err := c.openCard(); err != nil {
		return false, err
	}
	if l, ok := c.link.(splittingLink); ok {
		c.splitsKeys = l.SplitsKeys()
	}
	queue := c.out.queue
	peer, err := c.exchangeRecords(queue)
	if err != nil {
		return false, err
	}
	if err := queue.Connect(peer); err != nil {
		return false, c.unwired(err)
	}
	ours, theirs := queue.Local().Reads(peer)
	c.in.most = int(ours)
	if err := c.exchangeReady(); err != nil {
		return false, err
	}
	return theirs > 0, c.ctl.SetDeadline(time.Time{})
}

// exchangeReady tells the peer that our queue pair is ready to receive, and waits until the peer's is.
func (c *Conn) exchangeReady() error {
	if _, err := c.ctl.Write(c.out.test.readySignal()); err != nil {
		return c.unwired(err)
	}
	var signal [1]byte
	if _, err := io.ReadFull(c.ctl, signal[:]); err != nil {
		return c.unwired(err)
	}
	switch signal[0] {
	case isReady:
		return nil
	case isReadyForTests:
		var scratch [scratchRecordSize]byte
		if _, err := io.ReadFull(c.ctl, scratch[:]); err != nil {
			return c.unwired(err)
		}
		c.out.test.setTarget(scratch)
		return nil
	}
	return fmt.Errorf("received %q instead of the ready signal: %w", signal, ErrWireUp)
}

// exchangeRecords sends a queue pair's parameters, and returns the peer's.
func (c *Conn) exchangeRecords(queue *Queue) (Remote, error) {
	if _, err := c.ctl.Write(record(queue.Local())); err != nil {
		return Remote{}, c.unwired(err)
	}
	told := make([]byte, recordSize)
	if _, err := io.ReadFull(c.ctl, told); err != nil {
		return Remote{}, c.unwired(err)
	}
	return parseRecord(told)
}

// firstPacket returns a random packet sequence number.
func firstPacket() uint32 {
	var seed [4]byte
	_, _ = rand.Read(seed[:]) // it never returns an error
	return binary.LittleEndian.Uint32(seed[:])
}

func (c *Conn) unwired(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return fmt.Errorf("verbs: connecting %s to %s: %w", c.path.port, c.RemoteAddr(), err)
}

// openCard creates the local end: the protection domain, the buffers, and the queue pair with its receives. It holds no lock during
// control calls, so that Kill and WriteNow never wait for the device.
func (c *Conn) openCard() error {
	limits := c.kind.common().domains.limitsOf(c.path.port)
	if !limits.setups.acquire(c.stop) {
		return os.ErrClosed
	}
	defer limits.setups.release()
	p, err := c.path.refresh(sysfs)
	if err != nil {
		return err
	}
	private := domainName{p.port.String(), p.fabric.StrictOrdering, c.session}
	history, isolated := c.kind.common().domains.isolationOf(private)
	if c.domain, err = c.kind.acquireDomain(p.port, private, isolated); err != nil {
		return err
	}
	card := c.domain.card
	c.bindsFrom = history.bindsFrom
	c.postsMayWait.Store(card.quirks.pollBlocksPosts)
	queue, err := card.newQueue(p, queueDepth, firstPacket())
	if err != nil {
		c.domain.withdraw() // the next attempt opens the device again
		return err
	}
	c.out.attach(queue)
	if c.out.memory, err = card.registerBuffer(c.out.buf); err != nil { // no other goroutine reads it before ready
		return err
	}
	c.in.buf = make([]byte, receiveBufferSize)
	if c.in.memory, err = card.registerBuffer(c.in.buf); err != nil {
		return err
	}
	if l, ok := c.link.(testingLink); ok && l.TestsHCAs() {
		if err := c.out.test.prepare(card, limits.tests); err != nil {
			return err
		}
	}
	for i := range receives {
		if err := queue.PostReceive(uint64(i), c.in.memory, i*slotSize, slotSize); err != nil {
			return err
		}
	}
	return c.domain.join(c, queue)
}

// watch reads the TCP connection after setup, to learn when the peer closes it.
func (c *Conn) watch() {
	defer c.works.Done()
	var b [1]byte
	n, err := c.ctl.Read(b[:])
	switch {
	case n > 0:
		err = fmt.Errorf("unexpected data after connection setup: %w", ErrWireUp)
	case errors.Is(err, io.EOF):
		err = fmt.Errorf("verbs: connection closed by %s: %w", c.RemoteAddr(), err)
	}
	c.fail(false, err)
}
