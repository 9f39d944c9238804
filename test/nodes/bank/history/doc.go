// Package history runs a bank on durable grains under a seed's faults, and judges what the application has got.
//
// Customers transfer, hold and read money, and close accounts. Three members serve them, and in most seeds so does a second cluster on the
// same store, so that each grain can run twice. In two storms, nodes are killed, stopped, partitioned and deployed; the store fails and
// stalls, and commits land after they have failed; and handlers fail. Between the storms the bank is calm, and then idle. Host.Keep is a
// few seconds, so receipts expire and the rows of closed accounts go.
//
// No handler is idempotent, and each writes to its account's log. The judge has only these logs and the customers' answers:
//
//   - Money is conserved.
//   - Each request, message and reminder takes effect exactly once. A request that was refused, or has not run, never does.
//   - That happens within 2 s, unless a storm and the recovery from it are in the way.
//   - Each sender's messages keep their order.
//   - No answer is older than one that a customer had before the call.
//
// Owner: each call of [Check] has its own state. Start reading at run.go.
package history
