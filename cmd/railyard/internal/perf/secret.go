package perf

import (
	"errors"

	"railyard/internal/base/cause"
)

// CredentialsError returns err with the flag that would mend it, if a secret or TLS can be its cause, and otherwise nil.
// The advice on secrets is not certain, because a node does not tell an unauthenticated dialer why it hangs up.
func CredentialsError(err error, address string, secret []byte) error {
	switch {
	case errors.Is(err, cause.ErrNeedsTLS):
		return cause.Reword(err, "%s requires TLS: pass --tls-cert, --tls-key and --tls-ca", address)
	case !errors.Is(err, cause.ErrSecret):
		return nil
	case len(secret) == 0:
		return cause.Reword(err, "%s probably requires a secret: pass --secret-file", address)
	}
	return cause.Reword(err, "the secret in --secret-file is probably not the node's; omit the flag if %s has none", address)
}
