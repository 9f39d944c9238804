// Package actors connects protoactor-go actor systems over all NICs between their hosts. Each pair of NICs is a rail.
//
//	system := actor.NewActorSystem()
//	node, err := actors.Start(system, actors.Config{
//		Rails:  []rail.Binding{rail.TCP("10.0.0.1:7400"), rail.TCP("10.0.1.1:7400")},
//		Secret: secret,
//	})
//
// After [Start], Send, Request, futures, Watch, Stop and Poison work with remote PIDs. Within a session, messages between two
// actors arrive exactly once and in order, even if rails fail. For bulk data, one node calls [Node.Register] and sends the
// region's key, and its peer calls Put or Get on the endpoint from [Node.Connect]. [Node.Listen] and [Node.Dial] provide byte
// streams.
//
// Everything here is for applications, except the methods by which [Node] serves package endpoint and protoactor, such as Deliver,
// Marshal, Undelivered, EndpointUp, EndpointDown and ExtensionID.
//
// # Calls
//
// [Node.Ask] and [Ask] send a request and wait for the reply until a context ends; [Node.AskAsync] is the form for Receive. The actor
// answers with Respond, with a message or an error, and finds its caller's deadline in [Deadline] or [Context].
//
// # Backpressure
//
// A message occupies the receiving node's flow-control window until its actor has processed it, and one actor cannot take the
// whole window. When there is no credit, Send blocks for up to [Config.SendWait], even inside Receive. [Config.MaxOverflow] breaks
// deadlocks between actors that send to each other.
//
// # Undelivered messages
//
// If a message cannot be sent, or is unacknowledged when the session ends, the sender's EventStream gets a [MessageUndelivered]
// with the cause, and then a DeadLetterEvent. The sender gets a DeadLetterResponse, so futures fail at once.
//
// A message for an unknown actor is a dead letter at the receiver, with a DeadLetterResponse to the sender. One that the receiver
// cannot decode or does not allow also raises a rail.MessageRefused event, and a MessageUndelivered at the sender. It never
// affects the rail or other messages. A watch yields at most one Terminated, at the latest when the session ends.
//
// # Goroutines
//
// Once an actor with an unbounded mailbox and protoactor's default dispatcher has received a remote message, it runs on goroutines that
// the node keeps alive. There are as many as needed, so an actor that blocks holds up no other. A handler must not leave its goroutine
// locked to a thread. Any other dispatcher is used as it is.
//
// # Callbacks
//
// Serializers, [Config.Authorize], the root context's sender middleware, and subscribers to refused messages run in a connection's
// reader, and must not block. Mailboxes, dispatchers and routers may block.
package actors
