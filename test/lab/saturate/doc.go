// Command saturate checks on real sockets what virtual time cannot show, because there a node needs no CPU and TCP is a model.
//
// By default it saturates the CPU with each ordinary load, one way and both, over two and four loopback rails. One load is actors that
// compute. Healthy rails must lose no connection, and each direction must move data. What recalls send twice must stay under 1 % of
// the bytes, or 5 % beside computing actors.
//
// With -duplex it shapes links between two network namespaces, and compares each direction of a fan-out with an upload, an
// incast with a download, and asymmetric lines with plain TCP. That needs root or user namespaces, and an otherwise idle machine.
//
//	go run ./test/lab/saturate                          all loads, in about a minute
//	go run ./test/lab/saturate -run small -time 5s
//	go run ./test/lab/saturate -release 311e1ba4        judge an earlier release
//	go run ./test/lab/saturate -duplex
//	go run ./test/lab/saturate -duplex -peer 311e1ba4   the hub's peers run an earlier release
//
// It exits with 1 if a connection is lost, too much is sent twice, or a direction moves nothing or gets less than 0.85 of plain TCP.
package main
