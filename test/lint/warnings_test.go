package lint

import (
	"fmt"
	"go/ast"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The manual quotes a part of each message that the library can log as a warning or an error, and quotes no others.

const (
	warningsPage    = "docs/reference/warnings.md"
	warningsHeading = "the line says"
	// logBridge passes zap's lines on to slog, and has no message of its own.
	logBridge = "actors/logger.go"
)

// messageArgument has the methods of zap and slog that can log above level info, with the index of their message.
var messageArgument = map[string]int{
	"Warn": 0, "Warnf": 0, "Warnw": 0, "WarnContext": 1,
	"Error": 0, "Errorf": 0, "Errorw": 0, "ErrorContext": 1,
	"DPanic": 0, "Log": 1, "LogAttrs": 2,
}

// nodeFiles narrows to the code that runs in a node, without programs and the support for tests.
func nodeFiles(files []*source) []*source {
	return only(production(files), func(s *source) bool {
		return !s.in("bench", "cmd", "examples", "tools", "actors/actorstest", "rail/railtest", "internal/support")
	})
}

// isPackage reports whether an expression is the name of one of the file's imports.
func isPackage(s *source, e ast.Expr) bool {
	id, ok := e.(*ast.Ident)
	return ok && slices.ContainsFunc(s.file.Imports, func(imp *ast.ImportSpec) bool {
		if imp.Name != nil {
			return imp.Name.Name == id.Name
		}
		return path.Base(importPath(imp)) == id.Name
	})
}

// loggedMessage returns the expression for the message, or nil if the node is no call that can log above level info.
func loggedMessage(s *source, n ast.Node) ast.Expr {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return nil
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || isPackage(s, method.X) && lastName(method.X) != "slog" {
		return nil
	}
	if i, logs := messageArgument[method.Sel.Name]; logs && i < len(call.Args) {
		return call.Args[i]
	}
	return nil
}

// loggedWarnings returns the messages, each with a place that logs it, and the places whose message cannot be determined.
func loggedWarnings(files []*source) (messages map[string]string, found []finding) {
	messages = make(map[string]string)
	texts := textFinder{nodeFiles(files)}
	for at, n := range nodesOf(only(texts.files, func(s *source) bool { return s.path != logBridge })) {
		message := loggedMessage(at.source, n)
		if message == nil {
			continue
		}
		values, err := texts.values(placed{at, message}, 0)
		if err != nil {
			found = append(found, finding{at.at(n.Pos()), "cannot determine the message: " + err.Error()})
		}
		for _, text := range values {
			messages[text] = at.at(n.Pos())
		}
	}
	return messages, found
}

// unlistedWarnings compares the library's messages with the manual's quotes, in both directions.
func unlistedWarnings(files []*source) []finding {
	messages, found := loggedWarnings(files)
	var quotes []string
	for _, page := range only(files, func(s *source) bool { return s.path == warningsPage }) {
		quotes = rows(prose(page), warningsHeading)
	}
	for text, where := range messages {
		if !slices.ContainsFunc(quotes, func(quote string) bool { return strings.Contains(text, quote) }) {
			found = append(found, finding{where, fmt.Sprintf("%s lacks %q", warningsPage, text)})
		}
	}
	texts := slices.Collect(maps.Keys(messages))
	for _, quote := range quotes {
		switch {
		case !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, quote) }):
			found = append(found, finding{warningsPage, fmt.Sprintf("nothing logs %q", quote)})
		case !strings.Contains(quote, " "):
			found = append(found, finding{warningsPage, fmt.Sprintf("%q is one word, and could cover a new warning by chance", quote)})
		}
	}
	return found
}

func TestTheManualListsEveryWarning(t *testing.T) {
	holds(t, unlistedWarnings)
	messages, _ := loggedWarnings(tree(t))
	assert.Greater(t, len(messages), 100, "the search has missed most of the library")
	t.Logf("%d messages", len(messages))
}

func TestUnlistedWarningsAreCaught(t *testing.T) {
	code := func(name, text, want string) snippet {
		return snippet{name, "rail/x.go", "package rail\nimport (\"fmt\"; \"log/slog\"; \"go.uber.org/zap\")\n" + text, want}
	}
	const lacks, unknown = `lacks "a b"`, "cannot determine"
	catches(t, unlistedWarnings, []snippet{
		code("below a warning", `func f() { l.Info("a b", zap.Error(err), err.Error(), fmt.Errorf("c")) }`, ""),
		code("warning", `func f() { l.Warn("a b") }`, lacks),
		code("error", `func f() { slog.ErrorContext(ctx, "a " + "b") }`, lacks),
		code("variable level", `func f() { l.Log(level, "a b") }`, lacks),
		code("constant", `const c = "a b"; func f() { l.Warn(c) }`, lacks),
		code("variable", `func f() { m := "a b"; l.Warn(m) }`, lacks),
		code("map", `var m = map[int]string{1: "a b"}; func f() { l.Warn(m[i]) }`, lacks),
		code("helper", `func warn(i int, m string) { l.Warn("a " + m) }; func f() { warn(1, "b") }`, lacks),
		code("field", `type w struct{ i int; m string }; var v = w{1, "a b"}; func f() { l.Warn(v.m) }`, lacks),
		code("named field", `type w struct{ m string }; var v = w{m: "a b"}; func f() { l.Warn(v.m) }`, lacks),
		code("computed", `func f() { l.Warn(fmt.Sprint(1)) }`, unknown),
		code("computed in one case", `func f() { m := "a b"; m = g(); l.Warn(m) }`, unknown),
		code("extended", `func f() { m := "a"; m += " b"; l.Warn(m) }`, unknown),
		code("helper without a caller", `func warn(m string) { l.Warn(m) }`, unknown),
		{"stale row", warningsPage, "| " + warningsHeading + " | do |\n|---|---|\n| `a b` | `c d` |\n", `nothing logs "a b"`},
	})
}

// Each quote is the only one for some message, so the comparison notices the loss of any.
func TestEachQuotedWarningIsNeeded(t *testing.T) {
	messages, _ := loggedWarnings(tree(t))
	quotes := rows(prose(pageAt(t, warningsPage)), warningsHeading)
	require.NotEmpty(t, quotes)
	needed := make(map[string]bool)
	for text := range messages {
		if matches := slices.DeleteFunc(slices.Clone(quotes), func(q string) bool { return !strings.Contains(text, q) }); len(matches) == 1 {
			needed[matches[0]] = true
		}
	}
	for _, quote := range quotes {
		assert.True(t, needed[quote], "other quotes cover all messages with %s", strconv.Quote(quote))
	}
}
