// Command actorprop holds the property test of package actors: random programs at the public API, on package actorstest, in virtual time.
//
//	go test -run . ./test/nodes/actorprop                        # 10 seeds
//	go test -run . ./test/nodes/actorprop -seeds 2000   # with -for 30s, each test stops after that time
//	go run ./test/nodes/actorprop [NAME...]               # undoes one fix at a time, and expects the test to fail
//
// A seed fixes the program and its faults, but not the Go scheduler: repeat a failing seed with -count.
//
// Owner: each seed has its own cluster. program_test.go generates, cast_test.go has the actors, and ledger_test.go checks.
// rma_test.go and deadline_test.go add the steps and checks for puts and gets, and for calls that fail early.
// call_test.go and link_test.go add those for Ask and SpawnLinked. outcome_test.go is a second test, of how and when calls end at actors
// that stop, panic, restart, forward and route. life_test.go is a third, of what runs on each incarnation while names are reused;
// incarnation_test.go has its actor and oracle. Run it with -race too. cycles_test.go is a fourth, that Awaits end
// although they wait for each other across nodes with little memory. cancel_test.go is a fifth, of which handlers learn of a cancel or a
// lost caller, and how soon. documents_test.go is a sixth, of messages that take time to decode; documents_site_test.go has its nodes and
// record. stress_test.go mixes the same events in real time:
//
//	GOMAXPROCS=16 go test -race ./test/nodes/actorprop -run Stress -stress 10m -timeout 15m
package main
