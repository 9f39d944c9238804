// Package stream implements net.Conn and net.Listener over an endpoint. Small writes travel as messages, and sustained large ones as
// puts into a ring at the reader. Each stream has its own window, which comes from the node's memory budget (window.go).
//
// Owner: a node owns one Table. Start reading at conn.go. Most tests are in package actors, since they need two nodes.
package stream
