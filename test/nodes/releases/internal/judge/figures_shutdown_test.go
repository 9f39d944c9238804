package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

func TestShutdownErrorIsWorseUnlessTheReleaseLostAMessageToo(t *testing.T) {
	const leaving, gone = 10 * time.Second, 12 * time.Second
	figures := func(result string, op program.Op, failed time.Duration) Figures {
		h := &history.History{Nodes: make([]history.Node, program.Latecomer+1), End: time.Minute,
			Messages: []history.Message{{Op: op, From: program.Hub, To: program.Troubled, Failed: failed}}}
		h.Nodes[program.Hub] = history.Node{Leaving: leaving, Gone: gone, Error: result}
		return Measure(h)
	}
	ours := figures("a message was lost", program.Post, leaving+time.Second)
	require.Empty(t, ours.WorseThan(figures("", program.Post, leaving+time.Second)))
	for name, theirs := range map[string]Figures{
		"a loss before": figures("", program.Post, leaving-time.Second),
		"a loss after":  figures("", program.Post, gone+time.Second),
		"a failed call": figures("", program.Ask, leaving+time.Second),
	} {
		require.Equal(t, []Difference{{Errors, 1, 0}}, ours.WorseThan(theirs), name)
	}
}
