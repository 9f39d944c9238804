// Package inlet is the receiving side of flow control. A message holds credit of its peer's window until its actor has processed it.
// An Inlet tracks that credit for one local process, and a relay posts to mailboxes that could block a rail's reader.
// The governor sizes the windows from the node's memory budget (package inbound).
//
// Owner: a node owns one Table and one Workers, which it closes in Shutdown. Start reading at admit.go.
// Most tests are in package actors and in test/nodes/actorprop.
package inlet
