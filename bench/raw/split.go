package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
)

// This file has the plain program for several NICs: one connection for each, and an equal part of every block on each. One byte confirms
// a part of a put, or asks for a part of a get.

// serveSplit listens on each NIC, and returns all addresses, separated by commas.
func serveSplit(s cell.Setup) (cell.Reach, error) {
	block := cell.Touched(s.Spec.Size)
	return serveOnEachNIC(s, func(conn net.Conn, i int) error {
		request, reply := exchange(s.Spec, block, i)
		return answerParts(conn, request, reply)
	})
}

func serveOnEachNIC(s cell.Setup, handle func(conn net.Conn, nic int) error) (cell.Reach, error) {
	var addresses []string
	for i := range s.Spec.Rails {
		config := net.ListenConfig{Control: app.PreferCubic}
		config.SetMultipathTCP(false)
		l, err := config.Listen(context.Background(), "tcp", net.JoinHostPort(s.NIC(i), "0"))
		if err != nil {
			return cell.Reach{}, fmt.Errorf("a port on NIC %d: %w", i, err)
		}
		addresses = append(addresses, l.Addr().String())
		go app.Serve(s, l, func(conn net.Conn) error { return handle(conn, i) })
	}
	return cell.Reach{Address: strings.Join(addresses, ",")}, nil
}

// exchange returns what connection i carries to the server for each block, and what it carries back.
func exchange(s cell.Spec, block []byte, i int) (request, reply []byte) {
	part := block[i*len(block)/s.Rails : (i+1)*len(block)/s.Rails]
	if s.Load == cell.Get {
		return make([]byte, 1), part
	}
	return part, make([]byte, 1)
}

func answerParts(conn net.Conn, request, reply []byte) error {
	for {
		if _, err := io.ReadFull(conn, request); err != nil {
			return fmt.Errorf("reading a request: %w", err)
		}
		if _, err := conn.Write(reply); err != nil {
			return fmt.Errorf("answering: %w", err)
		}
	}
}

// splitConn is the driver's end of one connection. Each token in start sends a request, and each reply puts one into done.
type splitConn struct {
	conn        net.Conn
	start, done chan struct{}
}

func (c splitConn) send(request []byte) error {
	for range c.start {
		if _, err := c.conn.Write(request); err != nil {
			return fmt.Errorf("sending a request: %w", err)
		}
	}
	return nil
}

func (c splitConn) receive(reply []byte) error {
	for {
		if _, err := io.ReadFull(c.conn, reply); err != nil {
			return fmt.Errorf("reading a reply: %w", err)
		}
		c.done <- struct{}{}
	}
}

func driveSplit(s cell.Setup) (func() error, error) {
	var conns []splitConn
	block := cell.Touched(s.Spec.Size)
	for i, address := range strings.Split(s.Peer.Address, ",") {
		dialer := net.Dialer{Control: app.PreferCubic, Timeout: 10 * time.Second}
		conn, err := dialer.Dial("tcp", address)
		if err != nil {
			return nil, fmt.Errorf("the server's NIC %d cannot be reached: %w", i, err)
		}
		c := splitConn{conn: conn, start: make(chan struct{}, s.Spec.Window), done: make(chan struct{}, s.Spec.Window)}
		request, reply := exchange(s.Spec, block, i)
		go func() { s.Tally.Fail(c.send(request)) }()
		go func() { s.Tally.Fail(c.receive(reply)) }()
		conns = append(conns, c)
	}
	return func() error { return moveBlocks(s, conns) }, nil
}

// moveBlocks keeps a window of blocks open, for ever. With one at a time, it also times them.
func moveBlocks(s cell.Setup, conns []splitConn) error {
	counter := s.Tally.Counter(s.Spec.Size)
	var began time.Time
	for started := 0; ; started++ {
		if started >= s.Spec.Window {
			for _, c := range conns {
				<-c.done
			}
			counter.Add(s.Spec.Size)
			if s.Spec.Window == 1 {
				s.Tally.Took(time.Since(began))
			}
		}
		s.Tally.AwaitTurn()
		began = time.Now()
		for _, c := range conns {
			c.start <- struct{}{}
		}
	}
}
