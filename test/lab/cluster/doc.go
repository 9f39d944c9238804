// Package cluster tests packages membership and grain on up to seven processes in network namespaces, with two NICs each and TLS, under
// load. It needs root or user namespaces.
//
//	go test -v -run . ./test/lab/cluster
package cluster
