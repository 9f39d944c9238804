package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func Example() {
	main()
	// Output: the collector has all 1000 results
}

func TestTheGuideQuotesThisProgram(t *testing.T) {
	source, err := os.ReadFile("main.go")
	require.NoError(t, err)
	guide, err := os.ReadFile("../../docs/guides/jobs.md")
	require.NoError(t, err)
	_, quote, found := strings.Cut(string(guide), "```golang\n")
	require.True(t, found)
	quote, _, _ = strings.Cut(quote, "```")
	require.Contains(t, string(source), quote)
}
