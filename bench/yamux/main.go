// Yamux is hashicorp/yamux on one TCP connection, for the load Copy. It has Railyard's default window and congestion control.
package main

import (
	"net"

	"github.com/hashicorp/yamux"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
)

func main() { cell.Main(cell.Contender{Serve: serve, Drive: drive}) }

func config() *yamux.Config {
	c := yamux.DefaultConfig()
	c.MaxStreamWindowSize = 4 << 20
	c.AcceptBacklog = 1024
	return c
}

func serve(s cell.Setup) (cell.Reach, error) {
	if s.Spec.Load != cell.Copy {
		return cell.Reach{}, cell.ErrNoLoad
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return cell.Reach{}, err
	}
	go app.Serve(s, l, func(conn net.Conn) error {
		session, err := yamux.Server(conn, config())
		if err == nil {
			app.Drain(s, session)
		}
		return err
	})
	return cell.Reach{Address: l.Addr().String()}, nil
}

func drive(s cell.Setup) (func() error, error) {
	dialer := net.Dialer{Control: app.PreferCubic}
	conn, err := dialer.Dial("tcp", s.Peer.Address)
	if err != nil {
		return nil, err
	}
	session, err := yamux.Client(conn, config())
	if err != nil {
		return nil, err
	}
	return app.Copy(s, session.Open)
}
