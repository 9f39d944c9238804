package compat

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// reader follows a page of the manual in an empty directory.
type reader struct {
	*user
	page string
}

// newReader changes only the page's ports, and the checkout's location, whose real path keeps the build cache valid.
func newReader(t *testing.T, page string) *reader {
	changes := []string{"../railyard", current.dir}
	for _, documented := range []string{"7400", "7401"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer l.Close()
		changes = append(changes, documented, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	}
	return &reader{&user{t: t, dir: t.TempDir()}, strings.NewReplacer(changes...).Replace(readFile(t, current.dir, page))}
}

func (r *reader) blocks(language string) (list []string) {
	for _, m := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```").FindAllStringSubmatch(r.page, -1) {
		list = append(list, m[1])
	}
	require.NotEmpty(r.t, list, "no %s block", language)
	return list
}

// save writes each source to the file that its first line names, or else to main.go.
func (r *reader) save(sources ...string) {
	for _, source := range sources {
		name := "main.go"
		if m := regexp.MustCompile(`^// (\w+\.go)\n`).FindStringSubmatch(source); m != nil {
			name = m[1]
		}
		require.NoError(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(source), 0o600))
	}
}

// terminal runs a shell block, and leaves its last command running.
func (r *reader) terminal(block string) *process {
	last := strings.LastIndex(strings.TrimSpace(block), "\n") + 1
	r.sh(block[:last])
	return start(r.t, r.dir, strings.Fields(block[last:])...)
}

// expect skips output up to the next line with the text.
func (p *process) expect(text string) {
	p.t.Helper()
	for p.out.Scan() {
		if p.t.Log(p.out.Text()); strings.Contains(p.out.Text(), text) {
			return
		}
	}
	p.t.Fatalf("the output ended before %q", text)
}

func TestInstallAndFollowTheTutorial(t *testing.T) {
	r := newReader(t, "docs/start/tutorial.md")
	sh := r.blocks("sh")
	require.Len(t, sh, 3)
	r.sh(sh[0])
	r.save(r.blocks("go")...)
	server := r.terminal(sh[1])
	server.expect("Press Enter")
	client := r.terminal(sh[2])
	prompt := ""
	for line := range strings.Lines(r.blocks("text")[0]) {
		if strings.HasPrefix(line, "RailDown") || strings.HasPrefix(line, "RailRejoined") {
			prompt = server.ask("")
		}
		client.expect(strings.TrimSpace(line))
	}
	require.Contains(t, prompt, "exit", "the rail was cut and repaired")

	client.interrupt()
	killed := r.terminal(sh[2])
	killed.expect("verified")
	require.NoError(t, killed.os.Kill())
	_, err := fmt.Fprintln(server.in)
	require.NoError(t, err)
	require.NoError(t, server.wait(), "the server outlives clients that are interrupted or killed")
}

// patch applies a diff whose hunks are separated by "@@" lines.
func patch(t *testing.T, source, diff string) string {
	for hunk := range strings.SplitSeq(diff, "@@\n") {
		var before, after string
		for line := range strings.Lines(hunk) {
			if line[0] != '+' {
				before += line[1:]
			}
			if line[0] != '-' {
				after += line[1:]
			}
		}
		require.Equal(t, 1, strings.Count(source, before), before)
		source = strings.Replace(source, before, after, 1)
	}
	return source
}

func TestInstallAndFollowTheMigrationGuide(t *testing.T) {
	for _, stage := range []string{"before", "after"} {
		t.Run(stage, func(t *testing.T) {
			r := newReader(t, "docs/start/protoactor.md")
			source := newReader(t, "test/compat/testdata/remote/main.go").page
			if stage == "after" {
				source = patch(t, source, r.blocks("diff")[0])
			}
			r.save(source)
			install, _, _ := strings.Cut(newReader(t, "docs/start/install.md").blocks("sh")[0], "go get -tool")
			r.sh("go mod init app\n" + install + "go build")
			r.terminal("./app").expect("Press Enter")
			require.Regexp(t, `"hello" +<nil>`, r.sh("./app hello"))
			require.Equal(t, stage == "after", strings.Contains(r.sh("go list -deps"), "railyard/actors"))
		})
	}
}

// readmeInstall returns the commands that make a module, and install Railyard in it as the README says.
func readmeInstall(t *testing.T) string {
	r := newReader(t, "README.md")
	_, r.page, _ = strings.Cut(r.page, "\n## Install")
	return "go mod init app\n" + r.blocks("sh")[0]
}

func TestInstallAndRunTheOtherPrograms(t *testing.T) {
	r := newReader(t, "README.md")
	install := readmeInstall(t)
	r.save(readFile(t, current.dir, "examples/minimal/main.go"))
	require.Contains(t, r.sh(install+"go run ."), "Hello, world!")

	r = newReader(t, "docs/guides/testing.md")
	r.save(r.blocks("go")...)
	require.Contains(t, r.sh(install+"go test -vet=off -v"), "--- PASS: TestALateCallRuns ")

	r = newReader(t, "docs/guides/server.md")
	r.save(r.blocks("go")...)
	server := r.terminal(r.blocks("sh")[0])
	server.expect("serving at 127.0.0.1:")
	server.interrupt()
}

func TestInstallAndTestTheGrain(t *testing.T) {
	install := readmeInstall(t)
	r := &reader{&user{t: t, dir: t.TempDir()}, readFile(t, current.dir, "docs/guides/grains.md")} // its ports are those of actorstest
	snippets := "// snippets.go\npackage shop\n" +
		`import ("context"; "github.com/asynkron/protoactor-go/cluster"; "railyard/actors"; "railyard/actors/grain")` +
		"\nfunc _(ctx context.Context, node *actors.Node, c *cluster.Cluster) {\n" +
		strings.Join(r.blocks("golang"), "") + "_, _ = total, err\n}\n"
	r.save(append(r.blocks("go"), snippets)...)
	require.Contains(t, r.sh(install+"go test -vet=off -v"), "--- PASS: TestCartSurvives ")
}

func TestInstallAndRunTheDurableService(t *testing.T) {
	install := readmeInstall(t)
	r := &reader{&user{t: t, dir: t.TempDir()}, readFile(t, current.dir, "docs/guides/durable.md")} // its ports are not fixed
	r.save(r.blocks("go")...)
	require.Contains(t, r.sh(install+"go test -vet=off -v"), "--- PASS: TestShopSurvives ")
	require.Regexp(t, `(?s)\b5 cents.*\b10 cents`, r.sh("go run . && go run ."))
}

// fragments lists the pages with Go blocks that are not whole files, the names that those assume, and the ones that they leave unused.
// The blocks of grains.md are compiled with its program, and examples/job checks that of jobs.md.
var fragments = map[string]struct{ language, given, results string }{
	"docs/guides/backpressure.md": {"golang", "newPrices actor.Producer", "props"},
	"docs/guides/calls.md":        {"golang", "err error", ""},
	"docs/guides/peers.md":        {"golang", "cfg actors.Config", ""},
	"docs/guides/server.md":       {"golang", "cfg actors.Config, err error", ""},
	"docs/operations/security.md": {"golang", "cfg actors.Config, err error", ""},
	"docs/rdma.md":                {"go", "system *actor.ActorSystem, secret []byte", "node, err"},
	"docs/internals/cluster.md": {
		"golang", "system *actor.ActorSystem, node *actors.Node, provider cluster.ClusterProvider, kinds []*cluster.Kind", "",
	},
}

func TestInstallAndCompileTheFragments(t *testing.T) {
	source := `package app
		import ("errors"; "time"; "go.uber.org/zap"; "railyard/actors"; "railyard/actors/grain"; "railyard/rail"; "railyard/rma")
		import ("github.com/asynkron/protoactor-go/actor"; "github.com/asynkron/protoactor-go/cluster")
	`
	for page, f := range fragments {
		for _, block := range newReader(t, page).blocks(f.language) {
			source += fmt.Sprintf("\n//line %s:1\nfunc _(%s) {\n%s_ = []any{%s}\n}\n", page, f.given, block, f.results)
		}
	}
	r := newReader(t, "README.md")
	install, _, _ := strings.Cut(readmeInstall(t), "go get -tool")
	r.save(source)
	r.sh(install + "go build")
}

func TestInstallAndMoveAFile(t *testing.T) {
	r := newReader(t, "examples/mirror/README.md")
	r.sh(newReader(t, "docs/operations/security.md").blocks("sh")[0])
	require.Regexp(t, `(?s)has committed.*has committed.*identical`, r.sh(r.blocks("sh")[0]))
}

// programWithOutput matches a Go block that begins with its file's name, and the text block that follows it.
var programWithOutput = regexp.MustCompile("(?m)^```go\n(// (\\w+\\.go)\n(?:(?:[^`\n].*)?\n)*)```\n\n```text\n((?s:.*?))^```")

// testedElsewhere is the number of Go files on each page that are not followed by their output, and that other tests run.
var testedElsewhere = map[string]int{
	"docs/start/tutorial.md": 3,
	"docs/guides/README.md":  1, // setup.go
	"docs/guides/server.md":  1,
	"docs/guides/testing.md": 1,
	"docs/guides/grains.md":  2,
	"docs/guides/durable.md": 3,
}

// Every other Go file in the manual is run together with setup.go, and must print what its page shows.
func TestInstallAndRunTheGuides(t *testing.T) {
	module := newReader(t, "docs/guides/README.md")
	first := programWithOutput.FindStringSubmatch(readFile(t, current.dir, "docs/guides/calls.md"))
	module.save(module.blocks("go")[0], first[1])
	require.Equal(t, strings.TrimSpace(first[3]), module.sh("exec 2>log\n"+module.blocks("sh")[0]))

	for page := range strings.FieldsSeq(run(t, current.dir, "find", "docs", "-name", "*.md")) {
		text := newReader(t, page).page
		programs := programWithOutput.FindAllStringSubmatch(text, -1)
		files := regexp.MustCompile(`(?m)^package \w+$`).FindAllString(text, -1)
		require.Len(t, files, len(programs)+testedElsewhere[page], "%s has a program that no test runs", page)
		for _, program := range programs {
			source, name, output := program[1], program[2], program[3]
			t.Run(name, func(t *testing.T) {
				r := &reader{user: &user{t: t, dir: module.dir}}
				r.save(source)
				require.Equal(t, strings.TrimSpace(output), r.sh("go run setup.go "+name+" 2>log || cat log"))
			})
		}
	}
}

func TestInstallAndRunTheCache(t *testing.T) {
	u := &user{t: t, dir: t.TempDir()}
	out := u.sh(fmt.Sprintf(`cp %[1]q/examples/cache/*.go .; rm *_test.go
		go mod init cache; go mod edit -require railyard@v0.0.0 -replace railyard=%[1]q; go mod tidy; go run .`, current.dir))
	t.Log(out)
	require.Regexp(t, `(?s)cutting the second rail.*killing the member.*passed: `, out)
}

func TestInstallAndRunTheWeights(t *testing.T) {
	u := &user{t: t, dir: t.TempDir()}
	out := u.sh(fmt.Sprintf(`cp %[1]q/examples/weights/*.go .; rm *_test.go
		go mod init weights; go mod edit -require railyard@v0.0.0 -replace railyard=%[1]q; go mod tidy; go run .`, current.dir))
	t.Log(out)
	require.Regexp(t, `(?s)cutting the second rail.*rank 2 is back.*killing.*rank 1 is back.*passed: `, out)
}
