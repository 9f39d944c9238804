package world

import (
	"encoding/gob"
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
