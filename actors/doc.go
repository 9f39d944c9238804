// Package actors is for applications: it connects protoactor-go actor systems over all NICs between their hosts. Each pair of NICs has
// one or more rails.
//
//	node, err := actors.Start(actors.NewSystem(), actors.Config{
//		Rails:  []rail.Binding{rail.TCP("10.0.0.1:7400"), rail.TCP("10.0.1.1:7400")},
//		Secret: secret,
//		Setup: func(node *actors.Node) error { // it runs before any peer's message is delivered
//			_, err := node.ActorSystem().Root.SpawnNamed(props, "store")
//			return err
//		},
//	})
//
// After [Start], protoactor's Send, Request, futures, Watch, Stop and Poison work with remote PIDs. Within a session, messages between two
// actors arrive exactly once and in order, even if rails fail.
//
// # Tasks
//
//   - Call an actor: [Ask]. It answers with Respond, with a message or an error, and finds its caller's deadline in [Context].
//   - Stop working for a caller that has canceled: [Cancelable].
//   - Move a large value: [Node.Register] its slice, send the Ref in a call, and revoke it. The actor calls [Node.Get] or [Node.Put].
//   - Bound the memory for such values: take a [Buffer] from a [Pool].
//   - Fill several buffers with one put: [Pool.Join].
//   - Let peers read an actor's bytes, without a pool: [Offer].
//   - Start a remote actor: [Node.Spawn], or [Node.SpawnLinked] for a child.
//   - Do any of these inside an actor, without blocking it: [Await]. [NodeOf] returns the actor's node.
//   - Read credentials from files: [SecretFile] and [TLSFiles].
//   - Stream bytes: [Node.Listen] and [Node.Dial].
//   - Keep one actor alive on each node, call them together, and broadcast to them: package [railyard/group].
//   - Test several nodes in one process, on rails that the test can break: package [railyard/actors/actorstest].
//
// [Node.AskAsync], futures, and the keys and RMA messages of an endpoint from [Node.Connect] are lower-level forms.
//
// Everything here is for applications, except the methods by which [Node] serves package endpoint and protoactor, such as Deliver,
// Marshal, Undelivered, EndpointUp, EndpointDown and ExtensionID.
//
// # Backpressure
//
// A message occupies the receiving node's flow-control window until its actor has processed it, and one actor cannot take the
// whole window. When there is no credit, Send blocks (see [Config.SendWait]), even inside Receive. [Config.MaxOverflow] breaks
// deadlocks between actors that send to each other.
//
// # Undelivered messages
//
// If a message cannot be sent, or is unacknowledged when the session ends, the sender's EventStream gets a [MessageUndelivered]
// with the cause, and then a DeadLetterEvent. If it never left, its sender gets a DeadLetterResponse. Otherwise it may have
// run: a call or future then fails with rma.ErrOutcomeUnknown, and an actor gets the MessageUndelivered.
//
// A message for an unknown actor is a dead letter at the receiver, with a DeadLetterResponse to the sender. One that the receiver
// cannot decode or does not allow also raises a rail.MessageRefused event, and a MessageUndelivered at the sender. It never
// affects the rail or other messages. A watch yields at most one Terminated, at the latest when the session ends.
//
// # Futures and requests
//
// A RequestFuture to another node fails with rma.ErrOutcomeUnknown if its request may have run, and with actor.ErrDeadLetter if it has not.
// It differs from [Ask] in three ways:
//
//   - Its timeout is actor.ErrTimeout, which does not match rma.ErrOutcomeUnknown, although the request may have run.
//   - If an actor forwards the request to an actor that does not exist, the future fails with actor.ErrDeadLetter, although the first actor
//     has run.
//   - An error that the actor responds with is sent like any other reply. If its type can be serialized, it becomes the future's result
//     value. Otherwise, as with errors.New, it is not sent, and the future times out.
//
// An actor that uses Request gets nothing if the peer dies after it has confirmed the request's arrival, so it should also watch the
// receiver.
//
// # Goroutines
//
// Once an actor with an unbounded mailbox and protoactor's default dispatcher has received a remote message, it runs on goroutines that
// the node keeps alive. There are as many as needed, so an actor that blocks holds up no other. A goroutine that a handler leaves
// locked to a thread ends, as protoactor's would. Any other dispatcher is used as it is.
//
// # Callbacks
//
// docs/reference/callbacks.md says where each callback runs, what waits while it blocks, and what its panic does. A message counts as
// delivered only once it is decoded and in its mailbox.
package actors
