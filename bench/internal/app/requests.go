package app

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/bench/internal/cell"
)

// Requests drives the load Request. Callers pause at random, because requests made back to back would mostly sample the gaps in other
// traffic. newCaller returns the function that makes one request.
func Requests(s cell.Setup, newCaller func() (Step, error)) (func() error, error) {
	return Callers(s, func() (Step, error) {
		request, err := newCaller()
		if err != nil {
			return nil, err
		}
		counter := s.Tally.Counter(0)
		return func() error {
			time.Sleep(rand.N(2 * s.Spec.Pause))
			began := time.Now()
			err := request()
			s.Tally.Took(time.Since(began))
			counter.Add(s.Spec.Size)
			return err
		}, request() // the first one may have to connect
	})
}

// ActorRequest returns a request to one of the actors that Spawn has started.
func ActorRequest(s cell.Setup, system *actor.ActorSystem) Step {
	to, request := actor.NewPID(s.Peer.Address, name(0)), wrapperspb.String(strings.Repeat("x", int(s.Spec.Size)))
	return func() error { return system.Root.RequestFuture(to, request, timeout).Wait() }
}

// TCPRequest returns a request on a new connection to Echo.
func TCPRequest(s cell.Setup, address string) (Step, error) {
	conn, err := net.Dial("tcp", address)
	data := make([]byte, s.Spec.Size)
	return func() error {
		if _, err := conn.Write(data); err != nil {
			return err
		}
		_, err := io.ReadFull(conn, data)
		return err
	}, err
}

// Echo answers the requests of TCPRequest.
func Echo(s cell.Setup, l net.Listener) {
	Serve(s, l, func(conn net.Conn) error {
		data := make([]byte, s.Spec.Size)
		return repeat(func() error {
			if _, err := io.ReadFull(conn, data); err != nil {
				return err
			}
			_, err := conn.Write(data)
			return err
		})
	})
}

// Serve handles each connection that the listener accepts in a goroutine of its own. Any error fails the measurement.
func Serve(s cell.Setup, l net.Listener, handle func(net.Conn) error) {
	for {
		conn, err := l.Accept()
		if err != nil {
			s.Tally.Fail(err)
			return
		}
		go func() { s.Tally.Fail(handle(conn)) }()
	}
}

// Calls drives the load Call. Each caller has its own text, so that a reply to the wrong caller is noticed, and a context that can be
// canceled, as that of a request handler can. newCaller returns the function that has the text echoed.
func Calls(s cell.Setup, newCaller func(text string) func(context.Context) (string, error)) (func() error, error) {
	ctx, cancel := context.WithCancel(context.Background())
	run, err := Callers(s, func() (Step, error) {
		text := fmt.Sprintf("%0*x", s.Spec.Size, rand.Uint64())
		call, counter := newCaller(text), s.Tally.Counter(0)
		own, stop := context.WithCancel(ctx)
		return func() error {
			reply, err := call(own)
			if err == nil && reply != text {
				err = fmt.Errorf("the reply to %q is %q", text, reply)
			}
			if counter.Add(s.Spec.Size); err != nil {
				stop()
			}
			return err
		}, nil
	})
	return func() error {
		defer cancel()
		return run()
	}, err
}

// Asker makes one request, and waits for the reply.
type Asker func(ctx context.Context, to *actor.PID, message any) (any, error)

// ByFuture returns the Asker of plain protoactor.
func ByFuture(system *actor.ActorSystem) Asker {
	return func(_ context.Context, to *actor.PID, message any) (any, error) {
		return system.Root.RequestFuture(to, message, timeout).Result()
	}
}

// ActorCalls is Calls to random ones of the actors that Spawn has started.
func ActorCalls(s cell.Setup, ask Asker) (func() error, error) {
	pids := everyone(s)
	return Calls(s, func(text string) func(context.Context) (string, error) {
		request := wrapperspb.String(text)
		return func(ctx context.Context) (string, error) {
			if s.Spec.Deadline > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, s.Spec.Deadline)
				defer cancel()
			}
			reply, err := ask(ctx, pids[rand.IntN(population)], request)
			echoed, _ := reply.(*wrapperspb.StringValue)
			return echoed.GetValue(), err
		}
	})
}
