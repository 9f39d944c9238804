package rail

import "crypto/tls"

// SecurableKind is a Kind that can declare that all its connections are [Securable]. A node that requires TLS uses only such kinds.
type SecurableKind interface {
	Kind
	// Secures reports whether the transport's connections support TLS.
	Secures() bool
}

// Securable is a Conn that can switch to TLS during its handshake. The Link sees the same bytes either way.
type Securable interface {
	Conn
	// Peek waits for the next byte, until the deadline, and returns it without consuming it.
	Peek() (byte, error)
	// Secure runs the TLS handshake, within the deadline, and encrypts all later traffic. It is called at most once. If it fails, the
	// stream stays unencrypted, and is only good for waiting until the peer closes it.
	//
	// The reader must not wait for the peer between Link.Want and Link.Got. It decrypts into its own buffer, and copies from there with
	// [Land].
	Secure(cfg *tls.Config, dialer bool) (tls.ConnectionState, error)
}
