package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"

	"railyard/internal/support/mutation"
)

// mutant undoes one fix. Its text and replacement are those of a mutation.Edit.
type mutant struct{ name, file, text, replacement string }

// skipped is the replacement that leaves a statement out.
const skipped = "if !«on» { «old» }"

var mutants = []mutant{
	{"ids-repeat", "internal/protoactor/registry.go", "rand.Uint64N(1<<59)", "map[bool]uint64{false: «old», true: 0}[«on»]"},
	{"epoch-fails-next", "actors/internal/request/remote.go", "l.carrier.Session() == s }",
		"(l.carrier.Session() == s || «on» && l.carrier.Session() == nil) }"},
	{"aliases-unordered", "endpoint/flow/outbound/lobby.go", "!l.holds(now, o, m.Target.S)",
		"!«on» && «old» || «on» && len(r.waitlist.messages) == 0"},
	{"shutdown-drops", "endpoint/manager_shutdown.go", "until := d.waitlistsPendingUntil(l, e)", "«old»\nif «on» { until = 0 }"},
	{"held-unreported", "endpoint/session/outcome.go", "report(&m, true)", skipped},
	{"router-survives-stop", "actors/internal/inlet/recipient.go", "case stop:", "case stop && !«on»:"},
	{"cycle-unbroken", "endpoint/route.go", "cyclePolicy{limit, awaited}", "map[bool]cyclePolicy{false: «old»}[«on»]"},
	{"queue-jumped", "endpoint/flow/outbound/admission.go", "o.queues.byTarget[target.S] != nil", "«old» && !«on»"},
	{"reader-blocks", "internal/protoactor/mailbox.go", "== 0 && concurrent", "== 0 && (concurrent || «on»)"},
	{"router-escapes", "actors/internal/inlet/recipient.go", "n += routee.unprocessed()", skipped},
	{"notify-escapes", "endpoint/flow/outbound/notification.go", "n.entry.cost); why != nil", "«old» && !«on»"},
	{"drop-leaks-credit", "actors/internal/inlet/relay.go", "if as == local.Dropped {", "«old»\nif «on» { r.inlet.Posted(-1) }"},
}

var violation = regexp.MustCompile(`VIOLATION: .*`)

func main() {
	for _, name := range os.Args[1:] {
		if !slices.ContainsFunc(mutants, func(m mutant) bool { return m.name == name }) {
			fmt.Fprintf(os.Stderr, "actorprop: unknown mutant %q\n", name)
			os.Exit(2)
		}
	}
	if err := tryMutants(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

// woven converts the mutants for package mutation.
func woven() (list []mutation.Mutant) {
	for _, m := range mutants {
		list = append(list, mutation.Mutant{Name: m.name, Edits: []mutation.Edit{{File: m.file, Old: m.text, New: m.replacement}}})
	}
	return list
}

// tryMutants tries the named mutants, or all, with one build of the property test.
func tryMutants(names []string) error {
	dir, err := os.MkdirTemp("", "actorprop")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	test, err := mutation.BuildTest(context.Background(), dir, "./test/nodes/actorprop", woven())
	if err != nil {
		return err
	}
	survivors := 0
	for i, m := range mutants {
		if len(names) > 0 && !slices.Contains(names, m.name) {
			continue
		}
		found, err := findViolation(test, i)
		if err != nil {
			found = "NOT CAUGHT: " + err.Error()
			survivors++
		}
		fmt.Printf("%-22s %s\n", m.name, found)
	}
	if survivors > 0 {
		return fmt.Errorf("%d mutants survived", survivors)
	}
	return nil
}

// findViolation tries 300 seeds in growing batches. Otherwise each test would run them all before the next, which may need only one.
func findViolation(test string, mutant int) (string, error) {
	var out []byte
	first := 1
	for _, last := range []int{5, 20, 80, 300} {
		cmd := exec.Command(test, "-test.failfast", "-test.timeout=10m", "-test.run=.", "-test.skip=^TestMutantsMatchTheSource$",
			"-from", strconv.Itoa(first), "-seeds", strconv.Itoa(last-first+1))
		cmd.Env = mutation.Environment(mutant)
		out, _ = cmd.CombinedOutput()
		if found := violation.Find(out); found != nil {
			return string(found), nil
		}
		first = last + 1
	}
	return "", fmt.Errorf("no violation in %d seeds: %s", first-1, out)
}
