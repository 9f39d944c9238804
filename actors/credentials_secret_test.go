package actors_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
)

func secretIn(t *testing.T, content string) (string, error) {
	path := filepath.Join(t.TempDir(), "the secret")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	secret, err := actors.SecretFile(path)
	return string(secret), err
}

func TestSecretFileDoesNotDependOnTheEditor(t *testing.T) {
	for kind, content := range map[string]string{
		"no newline":           "k é",
		"LF":                   "k é\n",
		"CRLF":                 "k é\r\n",
		"CR":                   "k é\r",
		"blank lines and tabs": "\n\n\t k é \t\n\n",
		"no-break space":       "k é\u00a0\n",
		"UTF-8 with a mark":    "\ufeffk é\r\n",
		"UTF-16 little-endian": "\xff\xfek\x00 \x00\xe9\x00\r\x00\n\x00",
		"UTF-16 big-endian":    "\xfe\xff\x00k\x00 \x00\xe9\x00\n",
	} {
		secret, err := secretIn(t, content)
		require.NoError(t, err, kind)
		assert.Equal(t, "k é", secret, kind)
	}
}

func TestSecretFileKeepsWhatIsInside(t *testing.T) {
	for _, want := range []string{"two\r\nlines", `"quoted"`, "# no comment", "\x80\x00\xff random bytes \xfe\x00"} {
		secret, err := secretIn(t, want+"\n")
		require.NoError(t, err)
		assert.Equal(t, want, secret)
	}
}

func TestSecretFileNeverReturnsAnEmptySecret(t *testing.T) {
	for _, content := range []string{"", " \r\n", "\ufeff", "\ufeff\r\n", "\xff\xfe\r\x00\n\x00"} {
		_, err := secretIn(t, content)
		require.ErrorContains(t, err, `the secret" is empty`, "%q", content)
	}
	for _, missing := range []string{"", filepath.Join(t.TempDir(), "missing")} {
		_, err := actors.SecretFile(missing)
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
	_, err := actors.SecretFile(t.TempDir())
	require.ErrorContains(t, err, "is a directory")
}

func TestSecretFileReadsAPipe(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	_, err = w.WriteString("\ufeffkey\n")
	require.NoError(t, err)
	require.NoError(t, w.Close())
	secret, err := actors.SecretFile(fmt.Sprint("/dev/fd/", r.Fd()))
	require.NoError(t, err)
	require.Equal(t, "key", string(secret))
}
