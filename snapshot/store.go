package snapshot

import "time"

// Store describes the store of the node's durable grains. It is zero unless the node runs some.
type Store struct {
	InUse bool `json:"in_use"`
	// Unusable says why the node cannot use the store now, and so is not ready. Its wording may change.
	Unusable string `json:"unusable,omitempty"`
	// Failing counts the messages and reminders of the whole store that keep failing, up to 1,000 for each kind of grain. A sender's
	// later messages wait behind a failing one, and are not counted. Failures has the 100 oldest.
	Failing  int       `json:"failing"`
	Failures []Failure `json:"failures,omitempty"`
}

// Failure is a message or a reminder of a durable grain that keeps failing.
type Failure struct {
	// ID is what an operator drops it by.
	ID string `json:"id"`
	// Grain is the receiver and Sender the sender, each as "kind/identity". A reminder has no sender, but its name in Reminder.
	Grain    string `json:"grain"`
	Sender   string `json:"sender,omitempty"`
	Reminder string `json:"reminder,omitempty"`
	// Type is the stored name of the message's type.
	Type string `json:"type"`
	// Error is that of the last attempt, and Since the time of the first.
	Error string    `json:"error"`
	Since time.Time `json:"since"`
}
