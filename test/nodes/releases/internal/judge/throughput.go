package judge

import (
	"fmt"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// Throughput compares each group's total rate with that in another release's run of the same program. A group may take half as long again,
// and a second. Shares within a group are not promised.
func Throughput(p *program.Program, got, yardstick *history.History) (found []Finding) {
	for group := range p.Flows[len(p.Flows)-1].Group + 1 {
		bytes, took := work(p, got, group)
		theirBytes, theyTook := work(p, yardstick, group)
		if bytes == 0 {
			found = append(found, Finding{Lags, fmt.Sprintf("group %d has processed nothing", group)})
		}
		if theirBytes == 0 {
			continue
		}
		par := time.Duration(float64(theyTook) * float64(bytes) / float64(theirBytes))
		if took > par*3/2+prompt {
			found = append(found, Finding{Lags, fmt.Sprintf("group %d takes %v for %s, and %v in the earlier release",
				group, took.Round(time.Millisecond), program.Size(bytes), par.Round(time.Millisecond))})
		}
	}
	return found
}

// work returns how many of a group's bytes were processed, and the time from its first message to the last of them.
func work(p *program.Program, h *history.History, group int) (bytes int, took time.Duration) {
	busy := span{from: never}
	for _, m := range h.Messages {
		if p.Flows[m.Flow].Group == group && m.Done != 0 {
			bytes += m.Size
			busy = span{min(busy.from, m.Offered), max(busy.to, m.Done)}
		}
	}
	return bytes, busy.length()
}
