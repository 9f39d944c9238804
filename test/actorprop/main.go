package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// mutant undoes one fix, by replacing a text that occurs once in a file.
type mutant struct{ name, file, text, replacement string }

var mutants = []mutant{
	{"ids-repeat", "internal/protoactor/registry.go", "rand.Uint64N(1<<59)", "rand.Uint64N(1)"},
	{"epoch-fails-next", "actors/internal/request/remote.go", "l.carrier.Session() == s }",
		"(l.carrier.Session() == s || l.carrier.Session() == nil) }"},
	{"aliases-unordered", "internal/outbound/lobby.go", "!l.holds(now, o, m.Target.S)", "len(r.backlog.messages) == 0"},
	{"shutdown-drops", "endpoint/manager_shutdown.go", "until := d.backlogsPendingUntil(", "until := 0 * d.backlogsPendingUntil("},
	{"held-unreported", "endpoint/session/outcome.go", "report(&m, true)", "_ = m"},
	{"router-survives-stop", "actors/internal/flow/recipient.go", "case stop:", "case stop && false:"},
	{"cycle-unbroken", "endpoint/route.go", "cyclePolicy{limit, awaited}", "cyclePolicy{}"},
	{"queue-jumped", "internal/outbound/admission.go", "o.queues.byTarget[target.S] != nil", "false"},
	{"reader-blocks", "internal/protoactor/mailbox.go", "== 0 && concurrent", "== 0 && (concurrent || true)"},
	{"router-escapes", "actors/internal/flow/recipient.go", "n += routee.unprocessed()", "_ = routee"},
	{"notify-escapes", "internal/outbound/notification.go", "n.entry.cost); why != nil", "n.entry.cost); why != nil && false"},
	{"drop-leaks-credit", "actors/internal/flow/relay.go", "if as == local.Dropped {", "if as == local.Dropped {\nr.inlet.Posted(-1)"},
}

var violation = regexp.MustCompile(`VIOLATION: .*`)

func main() {
	status := 0
	for _, name := range os.Args[1:] {
		if !slices.ContainsFunc(mutants, func(m mutant) bool { return m.name == name }) {
			fmt.Fprintf(os.Stderr, "actorprop: unknown mutant %q\n", name)
			os.Exit(2)
		}
	}
	for _, m := range mutants {
		if len(os.Args) > 1 && !slices.Contains(os.Args[1:], m.name) {
			continue
		}
		found, err := m.run()
		if err != nil {
			found, status = "NOT CAUGHT: "+err.Error(), 1
		}
		fmt.Printf("%-22s %s\n", m.name, found)
	}
	os.Exit(status)
}

// source returns the mutated file.
func (m mutant) source(root string) ([]byte, error) {
	b, err := os.ReadFile(filepath.Join(root, m.file))
	if n := strings.Count(string(b), m.text); err == nil && n != 1 {
		err = fmt.Errorf("%q occurs %d times in %s", m.text, n, m.file)
	}
	return []byte(strings.Replace(string(b), m.text, m.replacement, 1)), err
}

// run runs the property test with the mutant, and returns the first violation.
func (m mutant) run() (string, error) {
	dir, err := os.MkdirTemp("", "actorprop")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	mutated, overlay := filepath.Join(dir, "mutated.go"), filepath.Join(dir, "overlay.json")
	source, errSource := m.source(".")
	replace, errJSON := json.Marshal(map[string]map[string]string{"Replace": {m.file: mutated}})
	if err := errors.Join(errSource, errJSON, os.WriteFile(mutated, source, 0o600), os.WriteFile(overlay, replace, 0o600)); err != nil {
		return "", err
	}
	return findViolation(overlay)
}

// findViolation tries 300 seeds in growing batches. Otherwise each test would run them all before the next, which may need only one.
func findViolation(overlay string) (string, error) {
	var out []byte
	first := 1
	for _, last := range []int{5, 20, 80, 300} {
		out, _ = exec.Command("go", "test", "-vet=off", "-failfast", "-overlay", overlay, "./test/actorprop",
			"-first", strconv.Itoa(first), "-seeds", strconv.Itoa(last-first+1)).CombinedOutput()
		if found := violation.Find(out); found != nil {
			return string(found), nil
		}
		first = last + 1
	}
	return "", fmt.Errorf("no violation in %d seeds: %s", first-1, out)
}
