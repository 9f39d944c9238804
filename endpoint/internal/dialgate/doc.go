// Package dialgate bounds a node's outgoing attempts: searches for a peer, the dials and handshakes of rails, and probes.
//
// Two things make attempts slow, and they need opposite treatment.
//
// An attempt to reach a dead peer takes seconds and no CPU. Many may run at once, but they must not take the place of others. So each
// [Class] has a pool of its own.
//
// An attempt to reach a live peer takes CPU. If more are started than the process can serve, they all time out and are repeated, and
// heartbeats come late, which causes still more attempts. No fixed limit prevents that without throttling a node whose peers are merely
// distant or dead. So the gate measures how long a goroutine waits for a CPU, and spaces attempts out as that time grows. An idle
// process is not delayed, and one attempt of each class may always run.
package dialgate
