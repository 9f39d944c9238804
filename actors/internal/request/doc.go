// Package request decides how each call, future and spawn request ends. It is pure: other packages report events, and it gives a request
// exactly one result, as soon as that is known.
//
// A request exists as copies: in a mailbox, in a handler, kept by an actor that may reply later, or at another node. There is one unless
// a router or an actor sends it to several actors. The first of these ends the request:
//
//	event                        result
//	a reply                      that reply
//	the caller gives up          unknown
//	the last copy is dropped     "did not run" if no actor has received any copy, and otherwise unknown
//
// A copy is dropped when it cannot be sent, is refused, finds no actor, is still queued when its actor stops, waits too long for an actor
// that sheds load, makes its handler panic, or is at a node whose session ends. A copy that an actor keeps is not dropped with that actor,
// since a goroutine may still reply.
//
// A node that receives a request has a Request of its own for it, whose result it reports to the caller's node. If it forwards the request
// to a third node, it announces the new copy, and later reports the loss of that node (see Hops).
//
// Owner: a node owns one Table, one Hops and one Cancels. request.go has the events on one node, and remote.go
// those that involve other nodes.
package request
