// Package local is the adapter to the actors of this process. It posts to them without blocking, and follows their lives: which requests
// they run, pass on or discard, and when they restart or stop. It works for any Props and any supervisor strategy, through hooks that
// package protoactor attaches to an actor the first time that it matters. unhooked.go covers the mailboxes that hide their actor.
//
// Owner: an actor owns its Life. A Queue runs a goroutine while it is not empty.
package local
