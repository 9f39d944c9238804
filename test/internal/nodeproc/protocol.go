package nodeproc

import (
	"context"
	"encoding/json"
	"fmt"
)

const (
	// childArgument is the first argument of a child. unprivilegedArgument may follow.
	childArgument        = "nodeproc-child"
	unprivilegedArgument = "unprivileged"
	// startCommand is the first request. It carries the child's configuration, and returns its node's address.
	startCommand = "start"
)

type request struct {
	ID       uint64 // from 1
	Command  string
	Argument json.RawMessage
}

// reply answers the request with the same ID. With ID 0, its Value is an event.
type reply struct {
	ID    uint64
	Value json.RawMessage `json:",omitempty"`
	Error string          `json:",omitempty"`
}

// Command is the name of a request, with the types of its argument and result. Both are sent as JSON.
type Command[In, Out any] string

// None is the argument or result of a command that has none.
type None struct{}

// Call runs the command in a child and waits for its result. If the child ends first, the error wraps ErrExited.
func (c Command[In, Out]) Call(ctx context.Context, p *Process, argument In) (result Out, err error) {
	encoded, err := json.Marshal(argument)
	if err == nil {
		encoded, err = p.call(ctx, string(c), encoded)
	}
	if err == nil {
		err = json.Unmarshal(encoded, &result)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", string(c), err)
	}
	return result, err
}

// Handle sets the function that runs the command. It may only be called by the function that was passed to Serve.
func (c Command[In, Out]) Handle(s *Server, run func(In) (Out, error)) {
	s.handlers[string(c)] = func(encoded json.RawMessage) (json.RawMessage, error) {
		var argument In
		if err := json.Unmarshal(encoded, &argument); err != nil {
			return nil, err
		}
		result, err := run(argument)
		if err != nil {
			return nil, err
		}
		return json.Marshal(result)
	}
}

// Event is the name of a notification from a child, with the type of its content.
type Event[T any] string

type event struct {
	Name  string
	Value json.RawMessage
}

// Send sends the event to the parent. It panics if the value cannot be encoded.
func (e Event[T]) Send(s *Server, value T) {
	encoded, err := json.Marshal(value)
	if err == nil {
		encoded, err = json.Marshal(event{string(e), encoded})
	}
	if err != nil {
		panic(fmt.Errorf("nodeproc: event %s: %w", string(e), err))
	}
	s.write(reply{Value: encoded})
}

// Listener receives one kind of event.
type Listener struct {
	name    string
	receive func(json.RawMessage) error
}

// Listen returns a listener for Options. Listeners run one at a time, in the order of the child's events and replies, so they must not
// call the child.
func (e Event[T]) Listen(receive func(T)) Listener {
	return Listener{string(e), func(encoded json.RawMessage) error {
		var value T
		if err := json.Unmarshal(encoded, &value); err != nil {
			return err
		}
		receive(value)
		return nil
	}}
}
