package world

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// Order is the input of Main.
type Order struct {
	Program *program.Program
	// Subject names the release of the nodes, and Partner that of those which are marked Old.
	Subject, Partner string
	// Trace prints every event on standard error.
	Trace bool
}

// Main reads an Order as JSON from standard input, writes its history.History as a gob to standard output, and exits. A process runs only
// one, so that nodes need no teardown and the heap is theirs alone.
func Main(releases map[string]Starter) {
	var o Order
	if err := json.NewDecoder(os.Stdin).Decode(&o); err != nil {
		log.Fatal(err)
	}
	bubble := func(*testing.T) {
		h := run(o.Program, releases[o.Subject], releases[o.Partner], o.Trace)
		if err := gob.NewEncoder(os.Stdout).Encode(h); err != nil {
			log.Fatal(err)
		}
		os.Exit(0)
	}
	// Synctest needs a *testing.T.
	testing.Main(nil, []testing.InternalTest{{Name: "run", F: func(t *testing.T) { synctest.Test(t, bubble) }}}, nil, nil)
}

// runLimit ends a run in which virtual time has stopped. It is generous, because CI runs this at idle priority.
const runLimit = 20 * time.Minute

// Exec carries out an order in a new process of a binary that calls Main. It returns the history, and the CPU time that it took.
func Exec(binary string, o Order) (*history.History, time.Duration, error) {
	input, err := json.Marshal(o)
	if err != nil {
		return nil, 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), runLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=150") // one processor makes runs more alike, and cheaper
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	output, err := cmd.Output()
	h := new(history.History)
	if err == nil {
		err = gob.NewDecoder(bytes.NewReader(output)).Decode(h)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("program %s on %s: %w\n%.2000s", o.Program.Name(), o.Subject, err, output)
	}
	return h, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}
