package world

import (
	"encoding/json"
	"log"
	"os"
	"testing"
	"testing/synctest"

	"railyard/test/releases/internal/program"
)

// Order is the input of Main.
type Order struct {
	Program *program.Program
	// Releases names that of the nodes, and that of the nodes which are marked Old.
	Releases [2]string
	// Trace prints every event on standard error.
	Trace bool
}

// Main reads an Order from standard input, prints its Result and exits. A process runs only one, so that nodes need no teardown and
// the heap is theirs alone.
func Main(releases map[string]Starter) {
	var o Order
	if err := json.NewDecoder(os.Stdin).Decode(&o); err != nil {
		log.Fatal(err)
	}
	bubble := func(*testing.T) {
		result := run(o.Program, [2]Starter{releases[o.Releases[0]], releases[o.Releases[1]]}, o.Trace)
		if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
			log.Fatal(err)
		}
		os.Exit(0)
	}
	// Synctest needs a *testing.T.
	testing.Main(nil, []testing.InternalTest{{Name: "run", F: func(t *testing.T) { synctest.Test(t, bubble) }}}, nil, nil)
}
