// Streams checks that no fault makes a stream deliver a wrong byte, although the kernel sends from buffers that the writer reuses.
//
//	go run ./test/lab/streams [--time 10s] [--streams 1,8,512] [--from SEED] [--seeds 4]
//	go run ./test/lab/streams --mutants
//
// One process writes to another over two TCP rails, in network namespaces of their own. Every byte depends on its stream and position.
// Rails are reset, cut and stalled, and the reader is frozen, sometimes while the writer abandons its session and serves another peer.
// Some streams are read slowly, and some are closed early by either end.
//
// Four consecutive seeds cover loopback and veth, with and without checksums. The numbers of streams run side by side. A seed fails on
// a wrong byte, an early end, an error without a cause, a checksum mismatch, a stream that hangs, or memory that is not given back.
// With --mutants, it must catch buffers that are reused too early.
package main
