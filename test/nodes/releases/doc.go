// Releases generates ordinary applications from seeds, runs each on real nodes for minutes of virtual time, and judges every message by
// the contract for sending (package judge). Most run at the default limits, with slow, pausing and stuck actors, relays, up to three
// rails, outages of up to 27 s, and nodes that shut down, crash and restart.
//
//	go run ./test/nodes/releases --seeds 500
//	go run ./test/nodes/releases --from 17 --seeds 1 -v --trace
//	go run ./test/nodes/releases --subject v0.13.0
//
// Releases from v0.13.0 on take part in two ways. In three programs of ten they are peers, whose own sends are not judged. In one
// of ten, which has no faults, each group of flows may take at most half as long again as on the release alone, plus a second. The seed
// picks the release, among those of --releases. Only the releases that the selected programs need are compiled.
//
// A seed fixes the program, but not the scheduling of goroutines. Every finding counts; use --repeat to see a rare one again.
//
// # The table of programs
//
// With --table it runs each common shape of application, beside nodes in each kind of trouble, at default settings (program.Table).
// It prints the figures of each cell.
//
//	go run ./test/nodes/releases --table . --short
//	go run ./test/nodes/releases --table . --against v0.13.0
//	go run ./test/nodes/releases --table 'server/killed/runs-on$' --trace
//
// A cell's name is shape/trouble/end, which /documents, or /blip and /after-restart or /after-outage may follow:
//
//   - The shapes are server, long-poll, publisher, rounds, job, pipeline, splitter, master, stream, region and upload. In rounds, three
//     nodes have the trouble, while a publisher sends each a burst of over half a window in turn. In upload, whatever a writer took for
//     done must have been passed on with the right bytes.
//   - One node has the trouble: none, slow, slow-link, hung, cut-off for 10 s, silent for good, replaced after 45 s of silence, killed,
//     stopped, restarted 20 s after a stop, revived 20 s after a kill, late by 20 s, or absent from the start.
//   - The end is that of the central node: runs-on, restarts-early or restarts-late.
//   - A blip cuts the bystander off for 3 s, in which the central node's Shutdown begins.
//   - A past restart, or outage of 45 s, lies ten quiet minutes before the program. It must not change the figures.
//   - With documents, each message has at least 48 KiB, and takes 25 ms for each megabyte to decode. Just before the trouble and its own
//     Shutdown, the central node also exchanges documents with a spawned actor, a member of a group, and an actor that puts notify.
//     A worker must process what had reached its host, no send may pause for a decoder, and no notification may pass its document.
//
// In each cell a bystander watches the central node, and three newcomers connect late. All four call, post, put, dial streams and shut
// down. Their results, the time to Terminated and the warnings are judged too.
//
// Five further shapes each exercise one mechanism, so they run only with the troubles and ends that reach it:
//
//   - import: Flush, Terminated and a clean exit do not pass documents of up to 4 MiB, and another client's calls do not wait for them.
//   - failover: when a service address passes to another host, queued writes reach the new holder, and none the standby.
//   - dispatcher: the undelivered jobs of a worker that was spawned on a leaving node are reported when the session ends.
//   - short-jobs: while a collector shuts down, no Flush succeeds before its message has arrived.
//   - archive: 32 readers leave, each with most of 32 MiB still queued, and the heap stays within the sender's limits.
//
// The command test/nodes/releases/mutants shows that the judge finds each kind of fault in these cells.
//
// # Cells that are worse than on the last release
//
// With --against, a figure is worse than the release's if
//
//   - processed is below 90 % of it;
//   - failed is over a tenth higher;
//   - unanswered or errors is higher, where a Shutdown that loses a message counts as an error, whatever it returns;
//   - bystander-gap, neighbor-gap, Terminated or Shutdown is longer by over a tenth plus a second;
//   - warnings is over twice as high.
//
// A suspect cell is repeated on both sides, up to eight times. It is marked WORSE if each of its runs is worse than each of the
// release's, unless intended.go names the cell, the figure, its worst value, the release and a reason. A mark does not fail the program.
// The whole table takes about 22 minutes of CPU time, without --against.
package main
