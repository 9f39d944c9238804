// Package snapshot is for applications: it defines a node's state as plain data, the common source of the dashboard, `railyard top` and the
// metrics. Applications read a [Node] from actors.Node.Snapshot, or as JSON from /api/state. [Log] serves the admin server.
//
// JSON names carry their units (_bytes, _ms, _us), and empty lists are not null. Counters only grow while a node runs, so rates
// are differences between snapshots. A snapshot shares no memory with its node.
package snapshot
