// Package faultproxy is for applications' tests and demos: a TCP proxy that injects network faults: resets, black holes, one-way loss,
// delay and rate limits. They put one in front of a rail, with rail.Advertised, in place of a cable that can be pulled. It carries at most
// 64 connections.
//
// Each connection has one pump per direction. A pump reads at most 256 KiB at a time and has no other queue (4 MiB under Delay), so
// backpressure passes through the proxy.
//
// A black hole holds bytes, the end of the stream and resets alike. Heal releases them, as a kernel's retransmission or a switch's buffer
// would: these are the late bytes that a protocol must survive.
//
// Owner: the caller of Listen; Close waits for every goroutine.
package faultproxy
