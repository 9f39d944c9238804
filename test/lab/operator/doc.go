// Operator measures roles, drains and several connections per NIC pair between two network namespaces, and exits with 1 if a figure
// misses its limit. It needs root, and for flows ss and tc.
//
//	go run ./test/lab/operator [drain] [standby] [unnamed] [flows]
//
// The tests of this package play drain and unnamed, and ignore the figures that depend on the machine's speed.
package main
