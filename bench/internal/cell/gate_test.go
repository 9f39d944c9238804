package cell

import (
	"testing"
	"time"
)

func TestAPausedLoadWaitsForItsTurn(t *testing.T) {
	tally, passed := newTally(), make(chan struct{})
	tally.AwaitTurn()
	tally.gate.set(true)
	tally.gate.set(true)
	go func() {
		tally.AwaitTurn()
		close(passed)
	}()
	select {
	case <-passed:
		t.Fatal("an operation started during the pause")
	case <-time.After(20 * time.Millisecond):
	}
	tally.gate.set(false)
	<-passed
}
