package mistakes

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zaptest/observer"

	"railyard/internal/support/errtext"
	"railyard/internal/support/testenv"
)

var (
	update = flag.Bool("update", false, "rewrite the texts")
	record = flag.Bool("record", false, "record what the errors match")
)

const (
	textsFile   = "testdata/texts.txt"
	matchesFile = "testdata/matches.txt"
)

// entry collects what one mistake shows to its user.
type entry struct {
	title   string
	names   []string // addresses, each followed by the name that stands for it
	lines   []string
	matches []string
}

var (
	otherAddress = regexp.MustCompile(`\d+\.\d+\.\d+\.\d+:\d+`)
	lineNumber   = regexp.MustCompile(`line \d+`)
	timestamp    = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]+(Z|[+-][\d:]{5})`)
)

func (e *entry) print(text string) {
	text = lineNumber.ReplaceAllString(text, "line N")
	text = otherAddress.ReplaceAllString(strings.NewReplacer(e.names...).Replace(text), "ADDRESS")
	e.lines = append(e.lines, "    "+timestamp.ReplaceAllString(text, "TIME"))
}

// returns adds an error that a function has returned.
func (e *entry) returns(t *testing.T, err error) {
	t.Helper()
	require.Error(t, err)
	if !*record {
		assert.NoError(t, errtext.Cause(timestamp.ReplaceAllString(err.Error(), "TIME")))
	}
	e.print(err.Error())
	e.matches = append(e.matches, strings.Join(matchesOf(err), " "))
}

// logs adds log lines, with those of their fields that are named.
func (e *entry) logs(lines *observer.ObservedLogs, fields ...string) {
	for _, line := range lines.All() {
		parts := []string{line.Level.CapitalString(), line.Message}
		for _, name := range fields {
			if value, ok := line.ContextMap()[name]; ok {
				parts = append(parts, fmt.Sprintf("%s=%q", name, fmt.Sprint(value)))
			}
		}
		if stack, _ := line.ContextMap()["stack"].(string); strings.Contains(stack, "mistakes.haveBug") {
			parts = append(parts, "stack=(leads to the bug)")
		}
		e.print(strings.Join(parts, " "))
	}
}

func TestMistakes(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	var entries []*entry
	var running sync.WaitGroup
	start := func(title string, run func(*testing.T, *entry)) {
		e := &entry{title: title}
		entries = append(entries, e)
		running.Go(func() { t.Run(title, func(t *testing.T) { run(t, e) }) })
	}
	for _, m := range slices.Concat(bugs, timeouts, departures, transfers, arguments, quiet, further) {
		start(m.title, m.run)
	}
	for _, m := range slices.Concat(connections, setups, clusters) {
		start(m.title, m.run)
	}
	running.Wait()

	var texts, matches strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&texts, "%s\n%s\n\n", e.title, strings.Join(e.lines, "\n"))
		for i, list := range e.matches {
			fmt.Fprintf(&matches, "%s (%d)\t%s\n", e.title, i+1, list)
		}
	}
	switch {
	case *record:
		require.NoError(t, os.WriteFile(matchesFile, []byte(matches.String()), 0o600))
		return
	case *update:
		require.NoError(t, os.WriteFile(textsFile, []byte(texts.String()), 0o600))
	}
	assert.Equal(t, read(t, textsFile), texts.String())
	now := parseMatches(matches.String())
	for title, released := range parseMatches(read(t, matchesFile)) {
		assert.Subset(t, now[title], released, title)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}
