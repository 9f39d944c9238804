// Package demo shows what the replicator does when things break: three nodes, processes of their own, joined by two networks that can be
// cut, with one client that writes, reads and checks all the time.
//
//	demo.go     the story, and the table at its end
//	network.go  a network of TCP forwarders that can be cut
//	cluster.go  the nodes as processes: started, stopped, killed
//	load.go     the client, and its books
//	trial.go    what is tried with programs of others: pauses.go, kills.go, late.go, beside.go, maintenance.go
//	migrate.go  a virtual machine's live migration; guest.go its boot sector and QEMU
//
// Owner: whoever calls Run, which ends everything that it has started before it returns.
//
// Start reading at demo.go.
package demo
