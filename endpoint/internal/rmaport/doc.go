// Package rmaport serves the operations that actors request by message: rma.Put, rma.Get, rma.Flush and their vectored forms.
//
// Each endpoint has a [Port], the process behind Endpoint.PID. It passes requests on to the endpoint, and keeps answering once the
// endpoint and its actor are gone. The node's [Table] tracks the requesters, so that no result reaches a later incarnation as its own, and
// delivers results without ever waiting for their mailboxes. An operation runs to its end whatever becomes of its requester.
//
// Invariant: each request with a sender has exactly one result, an rma.Done or rma.Orphaned, which is posted to the sender or, if that
// has stopped, published as a dead letter.
//
// Owner: the endpoint.Manager has the Table, and each Endpoint its Port. The locks are taken in the order Table.mu, requester.mu, and
// none is held while an endpoint is called.
package rmaport
