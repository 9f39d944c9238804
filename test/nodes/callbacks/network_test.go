package callbacks

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

// replaceCable pulls a cable, and succeeds if that rail then carries a call by itself.
func replaceCable(w *world) error {
	w.pullCable()
	time.Sleep(15 * time.Second)
	w.Cut(host, 0)
	defer w.Heal()
	return failed(w.ask(client, host))
}

func (w *world) changeProps(props *actor.Props) *actor.Props {
	w.callback()
	return props
}

// middleware returns a function for Config.RailProps or Config.TransportProps, whose middleware runs the callback for messages of type M.
func middleware[M any](w *world) func(*actor.Props) *actor.Props {
	return func(props *actor.Props) *actor.Props {
		return props.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(c actor.ReceiverContext, envelope *actor.MessageEnvelope) {
				if _, ok := envelope.Message.(M); ok {
					w.callback()
				}
				next(c, envelope)
			}
		}))
	}
}

// transport is a custom transport, whose method named in runs the callback.
type transport struct {
	rail.Kind
	w  *world
	in string
}

func (k transport) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	if k.in == "Dial" {
		k.w.callback()
	}
	return k.Kind.Dial(ctx, local, remote)
}

func (k transport) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	l, err := k.Kind.Listen(ctx, b)
	if err != nil || k.in != "Accept" {
		return l, err
	}
	return listener{l, k.w}, nil
}

type listener struct {
	rail.Listener
	w *world
}

func (l listener) Accept() (rail.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	returned := false
	defer func() {
		if !returned {
			conn.Close()
		}
	}()
	l.w.callback()
	returned = true
	return conn, nil
}

func customTransport(method string) func(*world, *actors.Config) {
	return func(w *world, cfg *actors.Config) { cfg.Transports[0] = transport{cfg.Transports[0], w, method} }
}

// connectAnew has a new process and the host connect, and then ends that process. It ignores the result, since a retry may hide one panic.
func connectAnew(from, to int) func(*world) error {
	return func(w *world) error {
		w.Restart(spare)
		time.Sleep(time.Second)
		err := errorOf(w.Node(from).Ask(w.patient(), w.Node(to).PID("echo"), hello))
		time.Sleep(time.Second)
		return errors.Join(w.unlessFaulty(err), w.Stop(spare))
	}
}

// unlessFaulty returns err if the callback has no bug now, and has not panicked since the last call.
func (w *world) unlessFaulty(err error) error {
	runs := w.runs.Load()
	if w.tolerated.Swap(runs) != runs {
		return nil
	}
	return err
}

const middlewareEntry = "`RailProps`"

var networkPlaces = []*place{
	{name: "Policy", entry: "`Config.Policy`", provoke: replaceCable, configure: func(w *world, cfg *actors.Config) { cfg.Policy = w }},
	{name: "RailProps", entry: middlewareEntry, provoke: connectAnew(host, spare), vital: true,
		configure: func(w *world, cfg *actors.Config) { cfg.RailProps = w.changeProps }},
	{name: "TransportProps", entry: middlewareEntry, provoke: connectAnew(host, spare), vital: true,
		configure: func(w *world, cfg *actors.Config) { cfg.TransportProps = w.changeProps }},
	{name: "a rail's middleware", entry: middlewareEntry, provoke: connectAnew(host, spare), vital: true,
		configure: func(w *world, cfg *actors.Config) { cfg.RailProps = middleware[*actor.Started](w) }},
	{name: "a rail's middleware at Stopping", entry: middlewareEntry, provoke: connectAnew(host, spare),
		configure: func(w *world, cfg *actors.Config) { cfg.RailProps = middleware[*actor.Stopping](w) }},
	{name: "a transport's middleware", entry: middlewareEntry, provoke: connectAnew(host, spare), vital: true,
		configure: func(w *world, cfg *actors.Config) { cfg.TransportProps = middleware[*actor.Started](w) }},
	{name: "a transport's middleware at Stopped", entry: middlewareEntry, provoke: connectAnew(host, spare),
		configure: func(w *world, cfg *actors.Config) { cfg.TransportProps = middleware[*actor.Stopped](w) }},
	{name: "Dial", entry: "transports", configure: customTransport("Dial"), provoke: connectAnew(host, spare), vital: true},
	{name: "Accept", entry: "transports", configure: customTransport("Accept"), provoke: connectAnew(spare, host), vital: true},
}
