// Package nodeproc runs nodes in child processes, for tests that kill or pause a node, measure its memory, or put it in a network
// namespace.
//
// The child is the running program again. Its main function, or TestMain, first calls [Serve], which returns only in the parent.
// The parent calls [Start], and then sends commands. A [Command] is declared once and used by both sides:
//
//	const drain nodeproc.Command[string, nodeproc.None] = "drain"
//
//	drain.Handle(server, func(nic string) (nodeproc.None, error) { ... }) // in the child
//	_, err := drain.Call(ctx, process, "rail0")                           // in the parent
//
// The two exchange lines of JSON over the child's standard input and output, so commands work while the network under test does not.
// Commands run concurrently, and a reply carries the number of its request. The child can also send events.
//
// A child exits when its input ends. On Linux the kernel kills it when the thread that started it is gone.
package nodeproc
