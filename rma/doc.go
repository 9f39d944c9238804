// Package rma is for applications as far as listed below: it defines one-sided remote memory access: puts into and gets from memory that a
// peer has registered, without running an actor there.
//
// Applications use:
//
//   - [Ref], a reference to memory on any node, for actors.Node.Put and Get;
//   - [Region], from actors.Node.Register, with its [Key] and [Rights];
//   - [Op], the handle of an operation that was started on an endpoint;
//   - the options [Notify], [Fence], [Background] and [Unhurried];
//   - the messages [Put], [Get], [PutV], [GetV], [Cancel], [Flush] and [Done], inside actors;
//   - the error values, which package actors also returns.
//
// [Table], [Scatter], [Gather], [Mapping], a region's Enter, Leave, Sub and Join, and the constructors of Op and Key are for sessions,
// pools and transports.
//
// # Guarantees
//
//   - After [Region.Revoke] returns nil, no remote operation touches the region's memory.
//   - An operation completes exactly once, and its local buffer is then free.
//   - A key's token never appears in the output of package fmt.
//
// The package starts no goroutine, reads no clock, and holds no lock while it calls out.
package rma
