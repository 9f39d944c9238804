// Rpc is the standard library's net/rpc on one TCP connection, for the load Call.
package main

import (
	"context"
	"net"
	"net/rpc"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
)

func main() { cell.Main(cell.Contender{Serve: serve, Drive: drive}) }

// Service is what the server offers.
type Service struct{}

// Echo returns its argument.
func (Service) Echo(text string, reply *string) error {
	*reply = text
	return nil
}

func serve(s cell.Setup) (cell.Reach, error) {
	if s.Spec.Load != cell.Call {
		return cell.Reach{}, cell.ErrNoLoad
	}
	if err := rpc.Register(Service{}); err != nil {
		return cell.Reach{}, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		l, err = app.WithTLS(s, l)
	}
	if err != nil {
		return cell.Reach{}, err
	}
	go rpc.Accept(l)
	return cell.Reach{Address: l.Addr().String()}, nil
}

func drive(s cell.Setup) (func() error, error) {
	conn, err := app.Dial(s)
	if err != nil {
		return nil, err
	}
	client := rpc.NewClient(conn)
	return app.Calls(s, func(text string) func(context.Context) (string, error) {
		return func(context.Context) (reply string, err error) {
			err = client.Call("Service.Echo", text, &reply)
			return reply, err
		}
	})
}
