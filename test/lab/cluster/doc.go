// Package cluster tests packages membership and grain on five processes in network namespaces, with two NICs each and TLS, under load.
// It needs root or user namespaces.
//
//	go test -v -run . ./test/lab/cluster
package cluster
