package client

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"railyard/examples/replicator/internal/nbd"
)

// Command is what a request does.
type Command uint16

// The commands.
const (
	Read        Command = 0
	Write       Command = 1
	disconnect  Command = 2
	Flush       Command = 3
	Trim        Command = 4
	WriteZeroes Command = 6
	blockStatus Command = 7
)

const (
	magicRequest = 0x25609513
	magicSimple  = 0x67446698
	flagFUA      = 1
	dialTime     = 10 * time.Second
)

// Request is one request.
type Request struct {
	Command Command
	Offset  int64
	Length  int64  // bytes; of reads and writes len(Data)
	Data    []byte // written, or read into
	FUA     bool
}

// Why a request has no success; compare with errors.Is.
var (
	// ErrLost: the connection has ended or its server is shutting down, and nobody knows what became of the request.
	ErrLost = errors.New("client: NBD connection closed")
	// ErrRefused: the server answers with an error.
	ErrRefused = errors.New("client: NBD request failed")
)

// Client is a connection.
type Client struct {
	conn net.Conn
	size uint64
	work sync.WaitGroup

	senders atomic.Int32 // the last one flushes for all
	writing sync.Mutex
	out     *bufio.Writer // Owner: writing

	mu      sync.Mutex
	next    uint64              // Owner: mu
	waiting map[uint64]*waiting // Owner: mu; as many as callers of Do
	ended   error               // Owner: mu
}

type waiting struct {
	into     []byte
	segments []nbd.Segment
	result   error
	done     chan error
}

// Dial connects to an export at HOST:PORT or unix:PATH. The error wraps ErrHandshake, or is the dial's.
func Dial(ctx context.Context, address, export string) (*Client, error) {
	ctx, done := context.WithTimeout(ctx, dialTime)
	defer done()
	network := "tcp"
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		network, address = "unix", path
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
	if err != nil {
		return nil, fmt.Errorf("client: cannot connect to the NBD server: %w", err)
	}
	return start(ctx, conn, export, false)
}

// Attach negotiates an export, with support for Map, on a connection to a server of package nbd. It closes conn on failure.
func Attach(ctx context.Context, conn net.Conn, export string) (*Client, error) {
	return start(ctx, conn, export, true)
}

func start(ctx context.Context, conn net.Conn, export string, mapping bool) (*Client, error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	size, err := shake(conn, export, mapping)
	if !stop() && err == nil {
		err = fmt.Errorf("%w: timeout", ErrHandshake)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	c := &Client{conn: conn, size: size, out: bufio.NewWriterSize(conn, 256<<10), waiting: make(map[uint64]*waiting)}
	c.work.Go(c.listen)
	return c, nil
}

// Size is the export's, in bytes.
func (c *Client) Size() int64 { return int64(c.size) }

// Do carries out a request, and waits for its end. Where ctx ends first the connection is given up. The error wraps ErrLost or ErrRefused.
func (c *Client) Do(ctx context.Context, q Request) error {
	return c.do(ctx, q, new(waiting))
}

// Map implements nbd.Mapper for a client made by Attach.
func (c *Client) Map(ctx context.Context, offset, length int64) ([]nbd.Segment, error) {
	var w waiting
	err := c.do(ctx, Request{Command: blockStatus, Offset: offset, Length: min(length, 1<<31)}, &w)
	return w.segments, err
}

func (c *Client) do(ctx context.Context, q Request, w *waiting) error {
	w.done = make(chan error, 1)
	if q.Command == Read {
		w.into = q.Data
	}
	if q.Command == Read || q.Command == Write {
		q.Length = int64(len(q.Data))
	}
	c.mu.Lock()
	c.next++
	cookie := c.next
	if c.ended != nil {
		c.mu.Unlock()
		return c.ended
	}
	c.waiting[cookie] = w
	c.mu.Unlock()
	if err := c.send(cookie, q); err != nil {
		c.end(err)
	}
	select {
	case err := <-w.done:
		return err
	case <-ctx.Done():
		c.end(ctx.Err())
		return <-w.done
	}
}

func (c *Client) send(cookie uint64, q Request) error {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 28), magicRequest)
	var flags uint16
	if q.FUA {
		flags = flagFUA
	}
	b = binary.BigEndian.AppendUint16(b, flags)
	b = binary.BigEndian.AppendUint16(b, uint16(q.Command))
	b = binary.BigEndian.AppendUint64(b, cookie)
	b = binary.BigEndian.AppendUint64(b, uint64(q.Offset))
	b = binary.BigEndian.AppendUint32(b, uint32(q.Length))
	c.senders.Add(1)
	c.writing.Lock()
	defer c.writing.Unlock()
	_, _ = c.out.Write(b) // errors are sticky, and the last sender's Flush returns them
	if q.Command == Write {
		_, _ = c.out.Write(q.Data)
	}
	if c.senders.Add(-1) > 0 {
		return nil
	}
	return c.out.Flush()
}

// listen takes answers until the connection ends. Who still waits then learns of it here, where nothing is read any more.
func (c *Client) listen() {
	c.end(c.answers(bufio.NewReaderSize(c.conn, 256<<10)))
	c.mu.Lock()
	defer c.mu.Unlock()
	for cookie, w := range c.waiting {
		delete(c.waiting, cookie)
		w.done <- c.ended
	}
}

func (c *Client) answers(in *bufio.Reader) error {
	for {
		if err := c.readReply(in); err != nil {
			return err
		}
	}
}

// end gives the connection up. The first cause stays.
func (c *Client) end(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.ended = fmt.Errorf("%w: %w", ErrLost, cause)
	}
	_ = c.conn.Close()
}

// Close takes leave of the server.
func (c *Client) Close() {
	_ = c.conn.SetWriteDeadline(time.Now().Add(time.Second))
	_ = c.send(0, Request{Command: disconnect})
	c.end(net.ErrClosed)
	c.work.Wait()
}
