// Package app holds the loads that are written as applications are: a goroutine per caller, blocking calls, and default settings.
// Railyard and its alternatives run the same code.
//
// Owner: the process; a load runs until it exits.
package app

import (
	"math/rand/v2"
	"net"

	"railyard/bench/internal/cell"
)

// Step is one iteration of a caller.
type Step func() error

// Callers prepares one step per caller, and returns a function that repeats them concurrently until one fails.
func Callers(s cell.Setup, prepare func() (Step, error)) (func() error, error) {
	steps := make([]Step, s.Spec.Callers)
	for i := range steps {
		var err error
		if steps[i], err = prepare(); err != nil {
			return nil, err
		}
	}
	return func() error {
		failed := make(chan error)
		for _, step := range steps {
			go func() {
				failed <- repeat(func() error {
					s.Tally.AwaitTurn()
					return step()
				})
			}()
		}
		return <-failed
	}, nil
}

func repeat(step Step) error {
	for {
		if err := step(); err != nil {
			return err
		}
	}
}

// Access is a blocking put or get.
type Access func(offset uint64, data []byte) error

// Accesses has each caller put to, or get from, random pages of the server's memory.
func Accesses(s cell.Setup, newCaller func() Access) (func() error, error) {
	stride := max(s.Spec.Size, 4<<10)
	slots := s.Spec.Region() / stride
	return Callers(s, func() (Step, error) {
		access, data, counter := newCaller(), make([]byte, s.Spec.Size), s.Tally.Counter(0)
		return func() error {
			defer counter.Add(s.Spec.Size)
			return access(uint64(rand.Int64N(slots)*stride), data)
		}, nil
	})
}

// Copy has each caller write to its own stream.
func Copy(s cell.Setup, dial func() (net.Conn, error)) (func() error, error) {
	return Callers(s, func() (Step, error) {
		conn, err := dial()
		data := make([]byte, s.Spec.Size)
		return func() error {
			_, err := conn.Write(data)
			return err
		}, err
	})
}

// Drain reads and counts every stream that the listener accepts.
func Drain(s cell.Setup, l net.Listener) {
	Serve(s, l, func(conn net.Conn) error {
		data, counter := make([]byte, s.Spec.Size), s.Tally.Counter(0)
		return repeat(func() error {
			n, err := conn.Read(data)
			counter.Add(int64(n))
			return err
		})
	})
}
