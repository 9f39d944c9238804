package compat

import (
	"context"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	protoactor       = "github.com/asynkron/protoactor-go"
	pinnedProtoactor = "v0.0.0-20260118094027-288962e52f3f"
	publicPath       = "example.com/railyard"
	appPassed        = "spawn ok; messages ok; JSON ok; watch ok; dead letter ok; put over two rails ok; flow control ok; grain ok;"
)

// documented returns the first shell block below a heading of the pages on installing and releasing.
func documented(t *testing.T, heading string) string {
	pages := readFile(t, current.dir, "docs/start/install.md") + readFile(t, current.dir, "docs/internals/releasing.md")
	_, section, _ := strings.Cut(pages, "# "+heading+"\n")
	_, block, found := strings.Cut(section, "```sh\n")
	require.True(t, found, heading)
	block, _, _ = strings.Cut(block, "```")
	return block
}

// user is a shell in a new module outside the checkout.
type user struct {
	t   *testing.T
	dir string
	env map[string]string
}

func newUser(t *testing.T, modulePath string, env map[string]string) *user {
	u := &user{t, filepath.Join(t.TempDir(), "app"), env}
	source := strings.ReplaceAll(readFile(t, "testdata/app/main.go"), `"railyard/`, `"`+modulePath+"/")
	require.NoError(t, os.Mkdir(u.dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(u.dir, "main.go"), []byte(source), 0o600))
	u.sh("go mod init app")
	return u
}

func (u *user) sh(script string) string {
	u.t.Helper()
	args := []string{"env"}
	for name, value := range u.env {
		args = append(args, name+"="+value)
	}
	return run(u.t, u.dir, append(args, "bash", "-ec", script)...)
}

func (u *user) runsApp() {
	u.t.Helper()
	require.Contains(u.t, u.sh("go list -m "+protoactor), pinnedProtoactor)
	out := u.sh("go run .")
	require.Contains(u.t, out, appPassed)
	u.t.Log(out)
}

// runsReadme runs the README's program. It changes nothing but the module's path in the imports.
func (u *user) runsReadme(modulePath string) {
	u.t.Helper()
	program := newReader(u.t, "README.md").blocks("go")[0]
	program = strings.ReplaceAll(program, `"railyard/`, `"`+modulePath+"/")
	require.NoError(u.t, os.Mkdir(filepath.Join(u.dir, "readme"), 0o700))
	require.NoError(u.t, os.WriteFile(filepath.Join(u.dir, "readme/main.go"), []byte(program), 0o600))
	require.Equal(u.t, "Hello, world!", u.sh("go run ./readme 2>log || cat log"))
}

// runsDurable runs the README's durable grain. That example is a module of its own, and so no part of the installed one: the user copies
// its files, and changes nothing but the module's path in the imports.
func (u *user) runsDurable(modulePath string) {
	u.t.Helper()
	out := u.sh(fmt.Sprintf(`mkdir durable; cp %q/examples/durable/*.go durable; sed -i 's|"railyard/|"%s/|' durable/*.go
		go mod tidy; go run ./durable`, current.dir, modulePath))
	u.t.Log(out)
	require.Regexp(u.t, `(?s)kill -9 .*has taken over.*passed: `, out)
}

// runsDemo runs the installed CLI's demo in the long form only. The short form has run its version command.
func (u *user) runsDemo(tool string) {
	u.t.Helper()
	if os.Getenv("RAILYARD_FULL") != "1" {
		return
	}
	out := u.sh(tool + " demo failover --script default")
	u.t.Log(out[strings.LastIndex(out, "\n")+1:])
}

// repository returns a git repository of the working tree.
func repository(t *testing.T) string {
	dir := copyOfCurrent(t).dir
	run(t, dir, "bash", "-ec", "git init -qb main; git add -A; git -c user.name=test -c user.email=test@example.com commit -qm test")
	return dir
}

// forgetModule removes a module that the test made from the module cache, when the test ends.
func forgetModule(t *testing.T, path string) {
	cache := run(t, ".", "go", "env", "GOMODCACHE")
	t.Cleanup(func() {
		const script = `for d in "./$0"@* "cache/download/$0"; do [ ! -e "$d" ] || { chmod -R u+w "$d"; rm -r "$d"; }; done`
		require.NoError(t, command(context.Background(), cache, "bash", "-ec", script, path).Run())
	})
}

func TestInstallFromADirectory(t *testing.T) {
	t.Parallel()
	u := newUser(t, "railyard", nil)
	// With the checkout's real path, the build cache has its packages already.
	u.sh(strings.ReplaceAll(documented(t, "From a directory"), "../railyard", current.dir))
	u.runsApp()
}

func TestInstallFromGit(t *testing.T) {
	t.Parallel()
	forgetModule(t, publicPath+".git")
	u := newUser(t, "railyard", map[string]string{
		"GOPRIVATE": "example.com", "GIT_ALLOW_PROTOCOL": "file:https", "GIT_CONFIG_COUNT": "1",
		"GIT_CONFIG_KEY_0": "url.file://" + filepath.Dir(repository(t)) + "/.insteadOf", "GIT_CONFIG_VALUE_0": "https://example.com/",
	})
	u.sh(documented(t, "From a git repository"))
	u.runsApp()
	u.runsReadme("railyard")
	u.runsDurable("railyard")
	u.runsDemo("go tool railyard")
}

func TestInstallFromARelease(t *testing.T) {
	t.Parallel()
	forgetModule(t, publicPath)
	checkout := repository(t)
	version := fmt.Sprint("v1.0.", time.Now().Unix()) // Go's caches assume that a version never changes
	run(t, checkout, "bash", "-ec", strings.ReplaceAll(documented(t, "Make a release"), "v1.0.0", version))
	out := filepath.Join(checkout, "bin/release")
	require.Equal(t, version, run(t, out+"/src", "git", "describe", "--dirty"))
	require.Equal(t, 4, strings.Count(run(t, out+"/bin", "sha256sum", "--check", "SHA256SUMS"), ": OK"))
	for _, program := range []string{"railyard", "replicator"} {
		prefix := fmt.Sprintf("%s/bin/%s-%s-linux-", out, program, version)
		said := run(t, ".", prefix+runtime.GOARCH, "version")
		require.Regexp(t, "^"+program+" (version )?"+version+"[, ]", said)
		t.Log(said)
		for arch, machine := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
			binary, err := elf.Open(prefix + arch)
			require.NoError(t, err)
			require.Equal(t, machine, binary.Machine)
			require.NoError(t, binary.Close())
		}
	}
	bin := t.TempDir()
	u := newUser(t, publicPath, map[string]string{
		"GOPROXY": "file://" + out + "/proxy," + run(t, ".", "go", "env", "GOPROXY"), "GONOSUMDB": "example.com", "GOBIN": bin,
	})
	u.sh(documented(t, "From a release"))
	u.runsApp()
	u.runsReadme(publicPath)
	u.runsDurable(publicPath)
	require.Contains(t, u.sh(`"$GOBIN/railyard" version`), version)
	u.runsDemo(`"$GOBIN/railyard"`)
}
