package compat

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// listedBreak matches an item such as "- Removed `actors.Old`: use `actors.New`." The name is spelled as in promisedFile.
var listedBreak = regexp.MustCompile("(?m)^- (?:Removed|Changed) `([^`]+)`: \\S")

// listedBreaks returns the names that the changelog allows this tree to remove or change.
func listedBreaks(t *testing.T) map[string]bool {
	return breaksIn(readFile(t, current.dir, "CHANGELOG.md"))
}

func breaksIn(changelog string) map[string]bool {
	section := func(text, heading string) string {
		level, _, _ := strings.Cut(heading, " ")
		_, text, _ = strings.Cut(text, "\n"+heading+"\n")
		text, _, _ = strings.Cut(text, "\n"+level+" ")
		return "\n" + text
	}
	listed := make(map[string]bool)
	for _, item := range listedBreak.FindAllStringSubmatch(section(section(changelog, "## Unreleased"), "### Check before upgrading"), -1) {
		listed[item[1]] = true
	}
	return listed
}

// covers reports whether a name is listed, or the package, type or command that it belongs to.
func covers(listed map[string]bool, name string) bool {
	for !listed[name] {
		end := strings.LastIndexAny(name, ". ")
		if end < 0 {
			return false
		}
		name = name[:end]
	}
	return true
}

// changedName returns the name in a message of apidiff, such as "./actors.(*Node).Dial: removed", as promisedFile spells it.
func changedName(message string) string {
	name, _, _ := strings.Cut(message, ": ")
	name, _, _ = strings.Cut(name, ", ")
	return strings.NewReplacer("package railyard/", "", "./", "", "(*", "", ")", "").Replace(name)
}

func TestOnlyABreakWithItsStepIsAllowed(t *testing.T) {
	listed := breaksIn(strings.ReplaceAll(`# Changelog
## Unreleased
### Check before upgrading
- Removed 'actors.Old': use 'actors.New'.
- Changed 'actors.Node.Dial': pass a context.
- Removed 'railyard perf --senders': use '--callers'.
- Removed 'actors.NoStep'.
- 'actors.Mentioned' is faster.
### Added
- Removed 'actors.Misplaced': use another.
## v0.12.0
### Check before upgrading
- Removed 'actors.Earlier': use another.
`, "'", "`"))
	assert.Equal(t, map[string]bool{"actors.Old": true, "actors.Node.Dial": true, "railyard perf --senders": true}, listed)
	assert.True(t, covers(listed, "actors.Old.Field"))
	assert.True(t, covers(listed, changedName("./actors.(*Node).Dial: changed from func() to func(context.Context)")))
	assert.False(t, covers(listed, "actors.Older"))
	assert.False(t, covers(listed, "actors.Node"))
	assert.False(t, covers(listed, "railyard perf --senders-max"))
}
