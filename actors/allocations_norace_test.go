//go:build !race

package actors

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The counts are those of both nodes, and include protoactor's and protobuf's.
func TestAllocationsOfARequest(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a, b := node(t), node(t)
		b.echo(t, "echo")
		to, request := b.at("echo"), text("hello")
		limited, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		count := func(call func() (any, error)) float64 {
			return testing.AllocsPerRun(2000, func() {
				if _, err := call(); err != nil {
					t.Fatal(err)
				}
			})
		}
		assert.LessOrEqual(t, count(func() (any, error) { return a.Ask(t.Context(), to, request) }), 18.0, "Ask")
		assert.LessOrEqual(t, count(func() (any, error) { return a.Ask(limited, to, request) }), 21.0, "Ask with a deadline")
		assert.LessOrEqual(t, count(func() (any, error) { return a.sys.Root.RequestFuture(to, request, patience).Result() }),
			26.0, "future")
	})
}
