package actors

import (
	"fmt"
	"strings"

	"railyard/internal/base/textfile"
)

// SecretFile returns a value for [Config.Secret] or [Config.AcceptSecret] from a file, which it reads as the CLI's --secret-file does.
// It removes a byte order mark and the surrounding white space, and converts UTF-16 with such a mark to UTF-8. So the secret does not
// depend on the editor that saved the file. The file may be a pipe.
//
// It fails if nothing is left, or if the file is larger than 16 MiB. Its other errors are those of [os.ReadFile].
func SecretFile(path string) ([]byte, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	secret := strings.TrimSpace(textfile.Decode(text))
	if secret == "" {
		return nil, fmt.Errorf("the secret file %q is empty", path)
	}
	return []byte(secret), nil
}
