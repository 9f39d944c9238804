package handshake

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"

	"railyard/endpoint/internal/errs"
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/wire"
)

// ErrPeerExists is the error of Directory.Create for an address that has an endpoint already.
var ErrPeerExists = errors.New("endpoint: already connected to this peer")

// SharedAddressAdvice ends the errors about two nodes that have the same address.
const SharedAddressAdvice = "nodes behind NAT, such as containers, each need an address of their own in Config.Advertise"

var (
	errNoEcho    = errors.New("hello does not echo the challenge (stale or forged)")
	errSentEarly = errors.New("client sent data before the handshake challenge")
	errNoTLS     = errors.New("the peer requires TLS, and this node has none (set Config.TLS on both)")
	// errNoHello is the normal end of a connection that was only opened to see which node answers.
	errNoHello = errors.New("closed without sending data")
)

// refusal wraps a result of Node.RefusedError, so that this package can read the code without knowing that type.
type refusal struct {
	error
	code wire.RefusalCode
}

func (r *refusal) Unwrap() error { return r.error }

// Is serves errors.Is.
func (r *refusal) Is(target error) bool {
	return r.code == wire.RefusalCode_UNAUTHENTIC && errors.Is(target, cause.ErrSecret)
}

func (n *Node) refused(peer string, code wire.RefusalCode, reason string) error {
	return &refusal{n.RefusedError(peer, code, reason), code}
}

// refusedByPeer returns the error for a negative Answer, in whose reason "this node" is the peer.
func (n *Node) refusedByPeer(peer string, a *wire.Answer) error {
	return fmt.Errorf("refused by the peer: %w", n.refused(peer, a.GetCode(), a.GetReason()))
}

// tlsError is a TLS handshake that either end has rejected, or whose connection has failed.
type tlsError struct{ err error }

func (e *tlsError) Error() string {
	if alert, ok := errors.AsType[*net.OpError](e.err); ok && alert.Op == "remote error" { // how crypto/tls reports an alert
		return "the peer rejected this node's certificate or TLS settings: " + alert.Err.Error()
	}
	if invalid, ok := errors.AsType[*tls.CertificateVerificationError](e.err); ok {
		return "the peer's certificate: " + invalid.Err.Error()
	}
	if isCertificateError(e.err) { // from VerifyConnection
		return "the peer's certificate: " + e.err.Error()
	}
	return "TLS handshake: " + e.err.Error()
}

func (e *tlsError) Unwrap() error { return e.err }

func isCertificateError(err error) bool {
	return errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.CertificateInvalidError)) ||
		errors.As(err, new(x509.HostnameError))
}

// unanswered returns the error for a Hello whose Answer could not be read. A node with another secret hangs up at that point.
func unanswered(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return cause.Mark(fmt.Errorf("the peer closed the handshake; %w", cause.ErrSecret), err)
	}
	return fmt.Errorf("no response to the handshake: %w", err)
}

// Incompatible reports whether a handshake failed because the two nodes' secrets, TLS settings or versions do not match. Unlike an
// outage, that needs an operator.
func Incompatible(err error) bool {
	if e, ok := errors.AsType[*tlsError](err); ok {
		return !wasInterrupted(e) && !errors.Is(e, io.ErrUnexpectedEOF) && !errors.Is(e, os.ErrDeadlineExceeded)
	}
	return failedToAgree(err)
}

// failedToAgree is like Incompatible, but includes every unfinished TLS handshake.
func failedToAgree(err error) bool {
	var r *refusal
	if errors.As(err, &r) && (r.code == wire.RefusalCode_UNAUTHENTIC || r.code == wire.RefusalCode_INSECURE ||
		r.code == wire.RefusalCode_VERSION) {
		return true
	}
	var rejected *tlsError
	return errors.As(err, &rejected) || errors.Is(err, errNoTLS)
}

// isOffense reports whether an incoming handshake failed in a way that a legitimate peer's does not. Broken paths and busy nodes are
// normal. An unfinished TLS handshake always counts, because it is the most expensive failure.
func isOffense(err error) bool {
	if errors.Is(err, errNoTLS) { // it costs nothing, and the host's other nodes must not be delayed for it
		return false
	}
	return failedToAgree(err) || errors.Is(err, wire.ErrMalformed) || errors.Is(err, errNoEcho) || errors.Is(err, errSentEarly)
}

// markNoHello adds errNoHello to a read error that means that the dialer has closed the connection.
func markNoHello(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return errs.Join(errNoHello, err)
	}
	return err
}

// wasInterrupted reports whether a handshake failed only because its connection or session ended, as they do when either node shuts down.
func wasInterrupted(err error) bool {
	for _, end := range []error{io.EOF, syscall.ECONNRESET, syscall.EPIPE, net.ErrClosed, rma.ErrEndpointDown, rma.ErrPeerRestarted} {
		if errors.Is(err, end) {
			return !errors.Is(err, wire.ErrMalformed)
		}
	}
	return false
}
