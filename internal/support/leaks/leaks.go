// Package leaks fails a package's tests where they leave a goroutine behind.
//
// Owner: the tests of packages that have actor systems; others ask goleak itself. Start reading at Main.
package leaks

import "go.uber.org/goleak"

// throttles are protoactor's: goroutines that count dead letters for a second after the first, and end by themselves. The compiler
// names them after the function that it has put them into.
var throttles = []string{
	"github.com/asynkron/protoactor-go/actor.NewDeadLetter.NewThrottle.func4.1",
	"github.com/asynkron/protoactor-go/actor.NewThrottle.func1.1",
}

// Main runs all tests, and exits. The options name goroutines that are nobody's fault besides protoactor's.
func Main(m goleak.TestingM, besides ...goleak.Option) {
	for _, name := range throttles {
		besides = append(besides, goleak.IgnoreAnyFunction(name))
	}
	goleak.VerifyTestMain(m, besides...)
}
