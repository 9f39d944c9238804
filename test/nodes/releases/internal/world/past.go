package world

import (
	"context"
	"fmt"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/network"
	"railyard/test/nodes/releases/internal/program"
)

// relive takes the nodes through a cell's past, and then starts the clock and the record afresh. So the judge knows nothing of it.
func (w *world) relive(past program.Past) {
	if past == program.NoPast {
		return
	}
	for node := program.Troubled; node < len(w.Nodes); node++ {
		w.connect(node, program.Hub)
	}
	switch past {
	case program.AfterRestart:
		w.restart(program.Hub)
		w.connect(program.Hub, program.Troubled)
		w.restart(program.Troubled)
	default:
		w.cut(program.Outage{Nodes: []int{program.Hub}, Rail: program.AllRails, For: 45 * time.Second})
	}
	time.Sleep(10 * time.Minute)
	w.tracef("the program starts")
	w.mu.Lock()
	defer w.mu.Unlock()
	w.start = time.Now()
	w.fates = make([]history.Node, len(w.Nodes))
}

// connect opens a session, and waits for all its rails.
func (w *world) connect(from, to int) {
	if err := w.latest[from].Load().Connect(context.Background(), network.Address(to, 0)); err != nil {
		panic(fmt.Errorf("in the past, node %d could not connect to node %d: %w", from, to, err))
	}
	time.Sleep(time.Second)
}

func (w *world) restart(node int) {
	p := w.latest[node].Load()
	if err := p.Shutdown(context.Background()); err != nil {
		panic(fmt.Errorf("in the past, node %d could not shut down: %w", node, err))
	}
	p.exit(false)
	time.Sleep(2 * time.Second)
	w.launch(node, primary)
}
