package lint

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The page's code blocks are built and run by test/compat, so the example's files only have to equal them.
func TestTheTutorialShowsItsExample(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root(t), "docs/start/tutorial.md"))
	require.NoError(t, err)
	for _, name := range []string{"main.go", "server.go", "client.go"} {
		source, err := os.ReadFile(filepath.Join(root(t), "examples/tutorial", name))
		require.NoError(t, err)
		_, inFile, _ := strings.Cut(string(source), "package main\n")
		_, inPage, found := strings.Cut(string(page), "// "+name+"\npackage main\n")
		require.True(t, found, name)
		inPage, _, _ = strings.Cut(inPage, "```")
		assert.Equal(t, inFile, inPage, name)
	}
}
