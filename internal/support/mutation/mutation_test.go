package mutation

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"railyard/internal/support/testenv"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// module creates a module that holds the files, and makes it the working directory.
func module(t *testing.T, files sources) string {
	t.Helper()
	root := t.TempDir()
	files["go.mod"] = "module railyard\n\ngo 1.22\n"
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o600))
	}
	t.Chdir(root)
	return root
}

const trivial = "package x\n\nfunc f() bool { return true }\n"

func TestCheckRejectsMutantsThatDoNotFit(t *testing.T) {
	root := module(t, sources{"x.go": trivial})
	for want, edits := range map[string][]Edit{
		"has 0 times":    {{"x.go", "return false", "return true"}},
		"has 2 times":    {{"x.go", "f", "«on»"}},
		"no switch":      {{"x.go", "return true", "return «on»"}, {"x.go", "bool", "any"}},
		"the same text":  {{"x.go", "return true", "return «on»"}, {"x.go", "true", "«on»"}},
		"does not parse": {{"x.go", "return true", "return («on»"}},
	} {
		err := Check(root, []Mutant{{Edits: edits}})
		require.ErrorIs(t, err, errMisfit, want)
		assert.ErrorContains(t, err, want)
	}
}

func TestWeavingKeepsLineNumbers(t *testing.T) {
	woven, err := weaveFile(trivial, []site{{Edit: Edit{"x.go", "return true", "return !«on»"}, on: "mutantson.Is(3)"}})
	require.NoError(t, err)
	assert.Equal(t, "package x; import mutantson \"railyard/internal/support/mutation/on\"\n\nfunc f() bool { return !mutantson.Is(3) }\n", woven)
}

func TestRunnerTellsBugsFromHarmlessEdits(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	module(t, sources{"main.go": `package main

import "os"

const spare = 1

func sound() bool { return true }

func main() {
	if !sound() {
		println("seed 1: unsound")
		os.Exit(1)
	}
}
`})
	list := []Mutant{
		{Name: "switched bug", Simulator: ".", Edits: []Edit{{"main.go", "return true", "return !«on»"}}},
		{Name: "plain bug", Simulator: ".", Edits: []Edit{{"main.go", "return true", "return false"}}},
		{Name: "harmless", Simulator: ".", Edits: []Edit{{"main.go", "const spare = 1", "var spare = «on»"}}},
	}
	run := func(only string) (int, string) {
		var out strings.Builder
		code := (&Runner{Only: only, Seeds: 2, Timeout: time.Minute}).Main(&out, list, true)
		return code, out.String()
	}
	code, out := run("")
	assert.Equal(t, 1, code)
	assert.Regexp(t, `(?s)switched bug[^\n]*unsound.*plain bug[^\n]*unsound.*harmless[^\n]*SURVIVED.*1 of 3 mutants survived`, out)
	code, out = run("switched")
	assert.Equal(t, 0, code, out)
	code, out = run("none")
	assert.Equal(t, 2, code, out)
}

// searchScript searches with a shell script for a simulator. Its $2 is the first seed.
func searchScript(t *testing.T, script string, timeout time.Duration) Result {
	t.Helper()
	name := filepath.Join(t.TempDir(), "sim")
	require.NoError(t, os.WriteFile(name, []byte("#!/bin/sh\n"+script), 0o700)) //nolint:gosec // it must be executable
	r := Runner{Seeds: 5, Timeout: timeout, Inconclusive: []string{"slow"}}
	res := r.search(t.Context(), &Mutant{}, variant{name, 7}, variant{name, 0})
	res.Mutant = nil
	return res
}

func TestOnlyCheckersCatch(t *testing.T) {
	const controlPasses = "[ $" + switchVariable + " = 0 ] && exit 0\n"
	for _, c := range []struct {
		name, script string
		want         Result
	}{
		{"checker", controlPasses + "printf 'seed 3 at 1.5s: a byte is wrong\\nseen by: (*area).check\\n'; exit 1",
			Result{Caught: true, Seed: 3, Checker: "(*area).check", Message: "a byte is wrong"}},
		{"panic", "[ $2 -gt 3 ] && exit 0\necho seed 3 at 1s: panic: index; exit 3", Result{Panics: 1, Message: "panic: index"}},
		{"unfinished", "echo seed 5 at 1s: not done; echo 'seen by: slow'; exit 1", Result{Unfinished: 1, Message: "not done"}},
		{"panic, then checker", controlPasses + "[ $2 = 1 ] && { echo seed 1 at 1s: panic: x; exit 3; }\necho seed 2: twice; exit 1",
			Result{Caught: true, Seed: 2, Message: "twice", Panics: 1}},
		{"all seeds pass", "exit 0", Result{}},
	} {
		assert.Equal(t, c.want, searchScript(t, c.script, time.Minute), c.name)
	}
}

func TestSearchThatProvesNothingFails(t *testing.T) {
	for want, script := range map[string]string{
		"without the mutant as well": "echo seed 1 at 1s: wrong; exit 1",
		"names no seed":              "echo something; exit 1",
		"no such profile":            "echo no such profile; exit 2",
	} {
		res := searchScript(t, script, time.Minute)
		require.ErrorContains(t, res.Err, want)
		assert.False(t, res.Caught, want)
	}
	require.ErrorContains(t, searchScript(t, "while :; do :; done", 100*time.Millisecond).Err, "not done after")
}
