// Package durable is for applications: it has grains whose calls are transactions, and take effect exactly once.
//
//	type Add struct {
//		durable.For[Cart, Total]
//		Cents int
//	}
//
//	carts := durable.Define[Cart]("cart")
//	carts.Handle(func(t *durable.Turn[Cart], m Add) (Total, error) {
//		t.State.Cents += m.Cents
//		return Total{t.State.Cents}, nil
//	})
//
//	total, err := carts.Ask(ctx, node, "alice", Add{Cents: 5})
//
// A handler's state, reply, reminders and messages commit together in a [Store], and a [Host] runs the grains. A caller sees no crash, no
// move and no second activation: [Kind.Ask] repeats its request until it has the one answer. A handler can run several times for one
// message, but only one run commits.
//
// State, messages and replies are stored as JSON. A member refuses to read a field that it does not know, so it never drops one. Zero
// fields are not written, so deploy a new field first, and use it in the next release.
package durable
