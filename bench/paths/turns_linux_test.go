package paths

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"sync/atomic"
	"time"
)

var turn = flag.Duration("turn", 0, "run for this long after each line of standard input, for the program compare")

// takeTurns prints the operations and the CPU time so far, at first and after each turn. That includes the collector's work between turns.
func (p *pair) takeTurns(steps []step, batch int) {
	var operations atomic.Int64
	before, input := p.usage(), bufio.NewScanner(os.Stdin)
	for {
		fmt.Println("turn", operations.Load(), int64(p.usage().cpu-before.cpu))
		if !input.Scan() {
			return
		}
		end := time.Now().Add(*turn)
		p.run(steps, func() bool {
			more := time.Now().Before(end)
			if more {
				operations.Add(int64(batch))
			}
			return more
		})
	}
}
