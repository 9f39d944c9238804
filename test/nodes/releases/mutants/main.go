// Mutants puts bugs into sending and Shutdown. For each, a cell of the table of programs must show the kinds of fault that it stands for,
// and must not show them without it.
//
//	go run ./test/nodes/releases/mutants [-only NAME]
package main

import (
	"flag"
	"os"
	"time"

	"railyard/internal/support/mutation"
)

// mutant is one bug, the cell that reaches it, and the faults that the judge must find there, separated by commas.
type mutant struct{ name, cell, faults, file, old, new string }

const skipped = "if !«on» { «old» }"

var mutants = []mutant{
	{"mailboxes-not-awaited", "job/stopped/restarts-early", "abandons,conceals,vanishes",
		"actors/shutdown.go", "err = errors.Join(err, mailboxes.finish(ctx, inNode))", skipped},
	{"cut-stream-ends-well", "stream/none/restarts-early", "deceives",
		"actors/internal/stream/read.go", "r.fin >= 0 && r.next == uint64(r.fin)", "«on» && s.failed != nil || «old»"},
	{"flush-does-not-wait", "short-jobs/none/restarts-early", "overtakes",
		"endpoint/operation.go", "return e.run(ctx, &rma.OpConfig{Kind: rma.FlushOp})", "if «on» { return nil }; «old»"},
	{"send-waits-briefly", "job/slow/runs-on", "gives-up",
		"endpoint/route.go", "if limit == math.MaxInt64 {", "if «on» { limit = time.Millisecond }; «old»"},
	{"send-waits-for-the-dead", "publisher/killed/runs-on", "clings",
		"endpoint/route.go", "askAgain = l.WaitEnds(r.state, m)", skipped},
	{"send-pauses", "pipeline/none/runs-on/documents", "stalls",
		"endpoint/route.go", "m.Via = r.address", "«old»; if «on» && len(m.Payload) > 32<<10 { time.Sleep(5 * time.Second) }"},
	{"shutdown-idles", "job/silent/restarts-late", "lingers",
		"actors/shutdown.go", "n.workers.Close()", "if «on» { time.Sleep(time.Minute) }; «old»"},
	{"goodbye-is-late", "job/silent/restarts-early", "withholds",
		"actors/shutdown.go", "n.spawns.Close()", "if «on» { time.Sleep(time.Minute) }; «old»"},
	{"newcomers-wait", "server/none/restarts-early", "harms",
		"endpoint/route.go", "if e, changed, err = r.enqueue(m); e == nil {", "if «on» { time.Sleep(20 * time.Second) }; «old»"},
	{"clean-stop-warns", "server/none/restarts-early", "alarms",
		"actors/shutdown.go", "n.events.Close()", `if «on» { n.log.Warn("the node stops") }; «old»`},
	{"shutdown-invents-a-deadline", "server/none/restarts-early", "misleads,complains",
		"actors/shutdown.go", "n.requests.close()", "«old»; if «on» { err = context.DeadlineExceeded }"},
	{"sessions-cut-short", "upload/slow/restarts-early", "cuts-off",
		"actors/shutdown.go", "spawned := s.endSpawning(ctx)",
		"if «on» { ended, end := context.WithCancel(ctx); end(); ctx = ended }; «old»"},
	{"call-outlives-shutdown", "server/none/runs-on", "outlives",
		"endpoint/route.go", "msg := *m // its Wait changes",
		"if «on» { defer time.Sleep(10 * time.Second) }; «old»"},
	{"jobs-outlive-their-worker", "dispatcher/restarted/runs-on", "strays",
		"endpoint/flow/outbound/returns.go", "func Carriable(target string) bool {", "«old» if «on» { return true };"},
	{"payloads-are-kept", "archive/stopped/runs-on", "hoards",
		"endpoint/route.go", "caughtUp, err := e.trySend(m)",
		"if «on» { kept := append([]byte(nil), m.Payload...); time.AfterFunc(time.Hour, func() { clear(kept) }) }; «old»"},
}

func runnable() (list []mutation.Mutant) {
	for _, m := range mutants {
		list = append(list, mutation.Mutant{Name: m.name, Rule: m.faults, Simulator: "./test/nodes/releases/mutants/cell",
			Args: []string{"--cell", m.cell, "--faults", m.faults}, Edits: []mutation.Edit{{File: m.file, Old: m.old, New: m.new}}})
	}
	return list
}

func main() {
	only := flag.String("only", "", "try only the mutants whose names contain this")
	flag.Parse()
	r := mutation.Runner{Only: *only, Seeds: 3, Timeout: time.Hour}
	os.Exit(r.Main(os.Stdout, runnable(), false))
}
