package cli

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// fenced are lines to type, ticked are commands within a sentence.
	fenced = regexp.MustCompile("(?ms)^```sh\n(.*?)^```")
	ticked = regexp.MustCompile("`((?:railyard|go run \\./cmd/railyard)(?: [^`\n]*)?)`")
)

// printed gives the tool's command lines that a page prints, without its name.
func printed(page string) (list []string) {
	for _, m := range ticked.FindAllStringSubmatch(page, -1) {
		list = append(list, m[1])
	}
	for _, m := range fenced.FindAllStringSubmatch(page, -1) {
		list = append(list, strings.Split(m[1], "\n")...)
	}
	var ours []string
	for _, line := range list {
		line, _, _ = strings.Cut(line, " #")
		line = strings.TrimPrefix(strings.TrimSpace(line), "go run ./cmd/")
		if words, ok := strings.CutPrefix(line, "railyard "); ok {
			ours = append(ours, words)
		}
	}
	return ours
}

// TestPrintedCommandsAreUnderstood: whatever README and docs tell people to type, the tool knows.
func TestPrintedCommandsAreUnderstood(t *testing.T) {
	const root = "../../../.."
	pages := []string{filepath.Join(root, "README.md"), filepath.Join(root, "CHANGELOG.md")}
	require.NoError(t, filepath.WalkDir(filepath.Join(root, "docs"), func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".md") {
			pages = append(pages, path)
		}
		return err
	}))
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte("a key"), 0o600))
	placeholders := strings.NewReplacer("ADDRESS", "127.0.0.1:1", "'", "", "$N", "1", "--secret-file secret", "--secret-file "+secret)
	count := 0
	for _, path := range pages {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, line := range printed(string(text)) {
			count++
			words := strings.Fields(placeholders.Replace(line))
			switch {
			case len(words) == 1: // a mention rather than a command
				words = append(words, "--help")
			case words[0] == "top" && !strings.Contains(line, "--once"):
				words = append(words, "--once") // a test has no terminal
			}
			var out, errOut bytes.Buffer
			begun := 0
			do := idle(t, &begun)
			do.readScript = func(string) (string, error) { return "wait 1s", nil }
			code := runWith(t.Context(), words, streams{strings.NewReader(""), &out, &errOut}, do)
			require.NotEqual(t, codeUsage, code, "%s prints %q: %s", path, line, &errOut)
		}
	}
	require.Greater(t, count, 15, "the commands were not found")
}

func TestPrintedFinds(t *testing.T) {
	fence := "```"
	require.Equal(t, []string{"info", "demo failover", "perf put-bw --json"},
		printed("see `railyard info`, `railyard`, `railyard_rails`\n"+fence+"sh\ngo run ./cmd/railyard demo failover   # all of it\nls\nrailyard perf put-bw --json\n"+fence+"\n"))
}
