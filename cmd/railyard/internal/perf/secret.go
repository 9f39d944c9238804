package perf

import (
	"fmt"
	"strings"
)

// SecretError returns err with advice on --secret-file if err is a handshake failure that a secret can cause, and otherwise nil.
// The advice is not certain, because a node does not tell an unauthenticated dialer why it hangs up.
func SecretError(err error, secret []byte) error {
	switch {
	case err == nil || !strings.Contains(err.Error(), "the secrets match"): // the library has no sentinel for this
		return nil
	case len(secret) == 0:
		return fmt.Errorf("the node probably requires a secret; pass it with --secret-file: %w", err)
	}
	return fmt.Errorf("the secret in --secret-file is probably not the node's; omit the flag if the node has none: %w", err)
}
