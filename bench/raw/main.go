// Raw is the measure of the others: what a plain Go program over one TCP connection does with the same load, or over as many as a put has
// rails. No promise of any kind: who reads gets bytes, and knows nothing of what they are for.
package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/zeebo/xxh3"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
)

func main() { cell.Main(cell.Contender{Serve: serve, Drive: drive}) }

// serve reads what the connections bring.
func serve(s cell.Setup) (cell.Reach, error) {
	if s.Spec.Callers > 0 {
		return serveCallers(s)
	}
	if s.Spec.Split {
		return serveSplit(s)
	}
	var taken func(c net.Conn, i int) error
	switch s.Spec.Load {
	case cell.Put:
		region := cell.Touched(s.Spec.Region())
		taken = func(c net.Conn, i int) error { return land(s, c, share(s, region, i), func(int) error { return nil }) }
	case cell.Get:
		source := cell.Touched(s.Spec.Size)
		taken = func(c net.Conn, _ int) error { return give(c, source) }
	case cell.Ping:
		taken = func(c net.Conn, _ int) error { return echo(s, c) }
	case cell.Messages:
		taken = func(c net.Conn, _ int) error { return sink(s, c) }
	default:
		return cell.Reach{}, cell.ErrNoLoad
	}
	l, err := listen(s)
	if err != nil {
		return cell.Reach{}, fmt.Errorf("a port on loopback: %w", err)
	}
	for i := range connections(s) {
		go func() {
			conn, err := l.Accept()
			if err == nil && s.Spec.TLS {
				conn, err = secured(conn, s.Papers, tls.Server)
			}
			if err == nil {
				err = taken(conn, i)
			}
			s.Tally.Fail(err)
		}()
	}
	return cell.Reach{Address: l.Addr().String()}, nil
}

func listen(s cell.Setup) (net.Listener, error) {
	if s.Spec.Local {
		return net.Listen("unix", "@railyard-bench-"+rand.Text())
	}
	config := net.ListenConfig{Control: app.PreferCubic}
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), "tcp", "127.0.0.1:0")
}

func drive(s cell.Setup) (func() error, error) {
	if s.Spec.Callers > 0 {
		return driveCallers(s)
	}
	if s.Spec.Split {
		return driveSplit(s)
	}
	conn, err := dial(s)
	if err != nil {
		return nil, err
	}
	switch s.Spec.Load {
	case cell.Put:
		source := cell.Touched(s.Spec.Size)
		for i := 1; i < connections(s); i++ {
			more, err := dial(s)
			if err != nil {
				return nil, err
			}
			go func() { s.Tally.Fail(pour(s, more, share(s, source, i))) }()
		}
		return func() error { return pour(s, conn, share(s, source, 0)) }, nil
	case cell.Get:
		region := cell.Touched(s.Spec.Region())
		return func() error { return fetch(s, conn, region) }, nil
	case cell.Ping:
		return func() error { return ping(s, conn) }, nil
	case cell.Messages:
		return func() error { return newSenders(s.Spec, conn).run() }, nil
	default:
		return nil, cell.ErrNoLoad
	}
}

func dial(s cell.Setup) (net.Conn, error) {
	if s.Spec.Local {
		return net.Dial("unix", s.Peer.Address)
	}
	dialer := net.Dialer{Control: app.PreferCubic, Timeout: 10 * time.Second}
	conn, err := dialer.Dial("tcp", s.Peer.Address)
	if err != nil {
		return nil, fmt.Errorf("the server cannot be reached: %w", err)
	}
	if s.Spec.TLS {
		return secured(conn, s.Papers, tls.Client)
	}
	return conn, nil
}

// connections is how many there are: more than one for puts only.
func connections(s cell.Setup) int {
	if s.Spec.Load == cell.Put {
		return max(1, s.Spec.Rails)
	}
	return 1
}

// share is what connection i has of the memory.
func share(s cell.Setup, b []byte, i int) []byte {
	n := connections(s)
	return b[i*len(b)/n : (i+1)*len(b)/n]
}

func secured(conn net.Conn, p *cell.Papers, side func(net.Conn, *tls.Config) *tls.Conn) (net.Conn, error) {
	config, err := app.TLSConfig(p)
	if err != nil {
		return nil, err
	}
	c := side(conn, config)
	if err := c.Handshake(); err != nil {
		return nil, fmt.Errorf("TLS between the two ends: %w", err)
	}
	return c, nil
}

// pour writes the same memory again and again.
func pour(s cell.Setup, conn net.Conn, source []byte) error {
	for {
		s.Tally.AwaitTurn()
		if s.Spec.Checksums {
			xxh3.Hash(source)
		}
		if _, err := conn.Write(source); err != nil {
			return fmt.Errorf("writing: %w", err)
		}
	}
}

// readAtOnce is the most that one read is asked for.
const readAtOnce = 4 << 20

// askSize is what asks for a get, in bytes.
const askSize = 64

// give answers each question with the same memory.
func give(conn net.Conn, source []byte) error {
	ask := make([]byte, askSize)
	for {
		if _, err := io.ReadFull(conn, ask); err != nil {
			return fmt.Errorf("waiting for a question: %w", err)
		}
		if _, err := conn.Write(source); err != nil {
			return fmt.Errorf("answering: %w", err)
		}
	}
}

// fetch asks for as many answers at once as the window says, and for another one when one is there.
func fetch(s cell.Setup, conn net.Conn, region []byte) error {
	if _, err := conn.Write(make([]byte, s.Spec.Window*askSize)); err != nil {
		return fmt.Errorf("asking: %w", err)
	}
	ask, came := make([]byte, askSize), int64(0)
	return land(s, conn, region, func(n int) error {
		for came += int64(n); came >= s.Spec.Size; came -= s.Spec.Size {
			s.Tally.AwaitTurn()
			if _, err := conn.Write(ask); err != nil {
				return fmt.Errorf("asking: %w", err)
			}
		}
		return nil
	})
}

// land reads into memory, round and round, as puts would. After each read it says how much there was.
func land(s cell.Setup, conn net.Conn, region []byte, read func(int) error) error {
	counter := s.Tally.Counter(s.Spec.Size)
	for at := 0; ; {
		n, err := conn.Read(region[at:min(at+readAtOnce, len(region))])
		if err != nil {
			return fmt.Errorf("reading: %w", err)
		}
		if s.Spec.Checksums {
			xxh3.Hash(region[at : at+n])
		}
		counter.Add(int64(n))
		if err := read(n); err != nil {
			return err
		}
		at = (at + n) % len(region)
	}
}

// ping sends and waits.
func ping(s cell.Setup, conn net.Conn) error {
	counter := s.Tally.Counter(s.Spec.Size)
	out, in := make([]byte, s.Spec.Size), make([]byte, s.Spec.Size)
	answer := func() error {
		_, err := io.ReadFull(conn, in)
		return err
	}
	if s.Spec.Parked {
		answer = handed(answer)
	}
	for {
		began := time.Now()
		if _, err := conn.Write(out); err != nil {
			return fmt.Errorf("sending a ping: %w", err)
		}
		if err := answer(); err != nil {
			return fmt.Errorf("waiting for a ping to come back: %w", err)
		}
		s.Tally.Took(time.Since(began))
		counter.Add(s.Spec.Size)
	}
}

// handed has a goroutine of its own read the answers and wake who waits for them, as it must be where several wait for one connection.
func handed(read func() error) func() error {
	came := make(chan error)
	go func() {
		for err := error(nil); err == nil; {
			err = read()
			came <- err
		}
	}()
	return func() error { return <-came }
}

func echo(s cell.Setup, conn net.Conn) error {
	b := make([]byte, s.Spec.Size)
	for {
		if _, err := io.ReadFull(conn, b); err != nil {
			return fmt.Errorf("waiting for a ping: %w", err)
		}
		if _, err := conn.Write(b); err != nil {
			return fmt.Errorf("sending a ping back: %w", err)
		}
	}
}
