// Package recall is a model of rule 31. Two nodes send puts with notifications on two lanes. A sender may recall a lane's frames at any
// time, and a receiver may grant or decline. A Recall or an answer that takes another lane may arrive late, repeatedly or never.
// Further settings add a retirement, a cancellation, a revocation, a goodbye, RDMA writes, and a lane that stays silent.
//
// Checked: each notification is delivered at most once, each result is true, nothing is written after a put has ended, no tombstone
// outlives its put at the sender, and from every state all puts can still end.
//
// Usage: go run ./test/model recall [mutation …]. Without one: the rules as they are, then each mutation.
//
// Start reading at state.go, then sender.go and receiver.go.
package recall
