// Package paths is not for applications, and may change in any release. It decides which pairs of addresses carry the rails between two
// nodes. It is pure: time, both hosts' addresses and routes, rail states and probe results come in; rails to start, rails to stop and paths
// to probe go out.
//
// The preferred paths follow from the [Topology] alone, and use each NIC once where routes allow. They start without a probe. Other
// paths are probed only while they could help, and their rails stop once the preferred ones are back.
//
// Invariants:
//   - a connected rail stops only when everything that replaces it is up;
//   - while no rail is up, every candidate is probed continuously;
//   - while all preferred paths are up, nothing is probed and no timer runs.
//
// Owner: one endpoint actor owns a [Manager]. Start reading at manager.go, then choose.go. rdma.go has what differs for RDMA ports.
package paths
