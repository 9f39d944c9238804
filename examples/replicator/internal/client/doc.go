// Package client is a minimal NBD client: one connection with many requests in flight.
//
//	client.go  the connection and its requests; handshake.go how it begins
//
// Owner: whoever called Dial, who ends it with Close.
//
// Invariant: a request that ends with ErrLost may have been carried out, or not; nothing of it lands after a newer connection has written.
package client
