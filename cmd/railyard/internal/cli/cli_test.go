package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/leaks"
)

// beTool makes this test binary the tool itself: the second process of the commands under test is started as
// this program again.
const beTool = "RAILYARD_TEST_IS_TOOL"

func TestMain(m *testing.M) {
	// A fuzz target's workers are this program too, and stay tests.
	test := len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "-test.")
	if os.Getenv(beTool) != "" && !test {
		os.Exit(Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}
	if err := os.Setenv(beTool, "1"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	leaks.Main(m)
}

// tool runs a command line in this process.
func tool(ctx context.Context, args ...string) (code int, out, errOut string) {
	var o, e bytes.Buffer
	code = run(ctx, args, streams{strings.NewReader(""), &o, &e})
	return code, o.String(), e.String()
}

func writeScript(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "script")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestWrongUsageIsOneLineAndCode2(t *testing.T) {
	bad := writeScript(t, "wait 1s\ncut 7 reset\n")
	huge := writeScript(t, strings.Repeat("# nothing\n", maxScript/10+1))
	for line, word := range map[string]string{
		"help fly":                               `unknown help topic "fly"`,
		"help demo fly":                          `unknown help topic "demo fly"`,
		"__complete":                             "requires at least",
		"demo \x1bfly":                           "unknown command",
		"fly":                                    `unknown command "fly"; available: check, completion, demo, drain, info, man, perf, top, version`,
		"info --fast":                            "unknown flag",
		"info eth0":                              `unexpected argument "eth0"`,
		"perf fly":                               `unknown test "fly"; available: put-bw, put-lat`,
		"perf put-bw get-bw":                     `unexpected argument "get-bw"`,
		"perf put-bw --rails 0":                  "--rails 0",
		"perf put-bw --rails many":               `"many"`,
		"perf put-bw --transport verbs":          "no loopback rails",
		"perf put-bw --transport mixed":          "DEVICE/PORT",
		"perf put-bw --transport carrier":        `"carrier"`,
		"perf put-bw --size 4XiB":                "4XiB",
		"perf put-bw --size 2GiB":                "size 2147483648",
		"perf msg-bw --size 17MiB":               "size 17825792",
		"perf put-bw --time 0s":                  "time 0s",
		"perf put-bw --time soon":                `"soon"`,
		"perf put-bw --window 0":                 "window 0",
		"perf put-bw --senders 65":               "--senders 65",
		"perf put-bw --rail 127.0.0.1":           "--rail requires --to",
		"perf put-bw --to 10.0.0.1:1 --rails 2":  "--rails applies only to loopback",
		"perf put-bw --to x --rail nowhere":      `"nowhere"`,
		"perf put-bw --to x --rail mlx5_0/first": "DEVICE/PORT",
		"perf put-bw --to x --rail mlx5_0/1:no":  "DEVICE/PORT:TCP",
		"perf serve now":                         `unexpected argument "now"`,
		"perf serve --rail 224.0.0.1:7400":       "224.0.0.1",
		"perf serve --timeline x":                "requires --rail",
		"--fast":                                 "unknown flag: --fast",
		"demo fly":                               `unknown command "fly"; available: failover`,
		"demo -- failover":                       `"failover" must come before --`,
		"demo failovr":                           `did you mean failover?`,
		"inof":                                   `did you mean info?`,
		"perf serve --log-level loud":            "must be debug",
		"perf serve --admin 0.0.0.0:7480":        "needs a token",
		"demo failover now":                      `unexpected argument "now"`,
		"demo failover --rails":                  "flag needs an argument",
		"demo failover --rails x":                `"x"`,
		"demo failover --rails 1":                "--rails 1: a failover needs 2",
		"demo failover --rails 17":               "--rails 17",
		"demo failover --load 0":                 "above 0 and at most 1",
		"demo failover --load NaN":               "above 0 and at most 1",
		"demo failover --transport carrier":      `"carrier"`,
		"demo failover --ports a/1=b/1":          "--transport verbs",
		"demo failover --transport verbs":        "--ports",
		"demo failover --transport verbs --cutter x --ports a/1,b/1":                         "DEVICE/PORT=DEVICE/PORT",
		"demo failover --transport verbs --cutter x --ports a/1=b/1":                         "--rails 1",
		"demo failover --transport mixed --cutter x --rails 2 --ports a/1=b/1,c/1=d/1":       "--rails 2: with --transport mixed",
		"demo failover --transport verbs --cutter x --ports a/1=b/1,c/1=d/1 --sabotage drop": "--sabotage",
		"demo failover --pairs 0":                "--pairs 0",
		"demo failover --pairs 65":               "--pairs 65",
		"demo failover --seed -1":                `"-1"`,
		"demo failover --sabotage axe":           `"axe"; available: drop, double, reorder, late-write`,
		"demo failover --script /does/not/exist": "/does/not/exist",
		"demo failover --script " + bad:          "line 2, at \"7\"",
		"demo failover --script " + huge:         "size limit",
		"demo failover --script " + os.TempDir(): "cannot be read",
		"demo failover --json=maybe":             `"maybe"`,
		"top":                                    "one admin address",
		"top a b":                                "one admin address",
		"top nowhere --once":                     `"http://nowhere"`,
		"top 127.0.0.1:1":                        "needs a terminal",
		"top 127.0.0.1:1 --json":                 "requires --once",
		"top 127.0.0.1:1 --token-file nowhere":   "nowhere",
		"top 127.0.0.1:1 --token-file /dev/zero": "the limit of 16 MiB",
		"completion tcsh":                        `unsupported shell "tcsh"`,
		"completion":                             "name a shell",
		"version now":                            `unexpected argument "now"`,
		"man page":                               `unexpected argument "page"`,
		"demo failover --page --json":            "--page cannot be combined",
		"demo failover --page --script default":  "--page cannot be combined",
		"demo failover --listen 0.0.0.0:0":       "needs a token",
		"demo failover --listen here":            `it is "here"`,
	} {
		code, out, errOut := tool(t.Context(), strings.Fields(line)...)
		assert.Equal(t, codeUsage, code, line)
		assert.Empty(t, out, line)
		assert.Equal(t, 1, strings.Count(errOut, "\n"), "%s: %q", line, errOut)
		assert.Contains(t, errOut, word, line)
		assert.True(t, strings.HasPrefix(errOut, "railyard"), errOut)
		assert.NotContains(t, errOut, "railyard: railyard", line)
	}
}

func TestHelp(t *testing.T) {
	for _, line := range []string{"", "--help", "demo", "demo --help", "demo failover --help", "help demo", "help demo failover", "help",
		"info --help", "perf", "perf --help", "perf serve --help", "top --help", "version --help", "man --help", "completion --help"} {
		code, out, errOut := tool(t.Context(), strings.Fields(line)...)
		assert.Equal(t, codeWell, code, line)
		assert.Contains(t, out, "Usage:", line)
		assert.Empty(t, errOut, line)
		assert.NotContains(t, out, "second-process", "what is hidden stays so")
	}
}

func TestTheManualHasEveryCommandAndFlag(t *testing.T) {
	code, page, errOut := tool(t.Context(), "man")
	require.Equal(t, codeWell, code, errOut)
	for _, part := range []string{`.TH "RAILYARD" "1"`, "railyard demo failover [flags]", "--script", "railyard top ADDRESS", "Exit status"} {
		assert.Contains(t, page, part)
	}
	assert.NotContains(t, page, "second-process", "hidden commands are left out")
}

func TestVersionAndCompletion(t *testing.T) {
	code, out, _ := tool(t.Context(), "version")
	assert.Equal(t, codeWell, code)
	assert.True(t, strings.HasPrefix(out, "railyard "), out)
	code, out, _ = tool(t.Context(), "version", "--json")
	assert.Equal(t, codeWell, code)
	var build map[string]any
	require.NoError(t, json.Unmarshal([]byte(out), &build))
	assert.NotEmpty(t, build["go"])
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		code, out, errOut := tool(t.Context(), "completion", shell)
		assert.Equal(t, codeWell, code, errOut)
		assert.Contains(t, out, "__complete", shell)
	}
	code, out, _ = tool(t.Context(), "__complete", "demo", "failover", "--scr")
	assert.Equal(t, codeWell, code)
	assert.Contains(t, out, "--script")
}

func TestTopForScripts(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer right" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintln(w, `{"name":"north"}`)
	}))
	defer node.Close()
	code, _, errOut := tool(t.Context(), "top", node.URL, "--once", "--json")
	assert.Equal(t, codeFailed, code)
	assert.Contains(t, errOut, "RAILYARD_TOKEN")
	path := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(path, []byte("right\n"), 0o600))
	code, out, errOut := tool(t.Context(), "top", node.URL, "--once", "--json", "--token-file", path)
	assert.Equal(t, codeWell, code, errOut)
	assert.Equal(t, "{\"name\":\"north\"}\n", out)
}

func TestErrorsOfSeveralLinesBecomeOne(t *testing.T) {
	assert.Equal(t, "a; b", oneLine(errors.Join(errors.New("a"), errors.New("b"))))
}
