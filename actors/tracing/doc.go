// Package tracing is for applications: it propagates OpenTelemetry context in message headers, between local and remote actors.
//
//	t := tracing.New(nil)
//	props := actor.PropsFromProducer(newCart,
//		actor.WithReceiverMiddleware(t.Receiver(tracer)), actor.WithSenderMiddleware(t.Sender()))
//	root := system.Root.Copy().WithSenderMiddleware(t.From(ctx))
//
// Each traced message is processed in a child span of the span that sent it. Messages without a trace get no header.
//
// With [Tracing.Operations], the node's calls, puts and gets are spans too. An actor continues the trace in its own operations:
//
//	cfg.Tracer = t.Operations(tracer)
//
//	ctx, cancel := actors.Context(c) // inside Receive
//	defer cancel()
//	err := node.Put(t.Extract(ctx, c.MessageHeader()), ref, 0, data)
package tracing
