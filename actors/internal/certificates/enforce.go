package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// Enforce returns a copy of a configuration from Load that verifies each peer against the files' CAs, and then runs the checks that the
// application has set, whichever end has dialed. Those checks get the verified chains. Any other configuration is returned as it is.
//
// Load alone cannot ensure that: assigning to VerifyConnection replaces its check, and GetConfigForClient does not see the caller's copy.
func Enforce(cfg *tls.Config) *tls.Config {
	f := filesOf(cfg)
	if f == nil {
		return cfg
	}
	added := checksOf(cfg)
	c := cfg.Clone()
	c.VerifyPeerCertificate = nil
	c.VerifyConnection = func(state tls.ConnectionState) (err error) {
		if state.VerifiedChains, err = f.verify(state); err != nil {
			return err
		}
		return added.run(state)
	}
	if choose := c.GetConfigForClient; choose != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := choose(hello)
			if err != nil || chosen == nil {
				return nil, err
			}
			own := checks{connection: chosen.VerifyConnection}
			chosen = chosen.Clone()
			chosen.VerifyConnection = func(state tls.ConnectionState) error {
				if err := own.run(state); err != nil {
					return err
				}
				return added.run(state)
			}
			return chosen, nil
		}
	}
	return c
}

// checks are the callbacks of a configuration. Either may be nil.
type checks struct {
	certificate func([][]byte, [][]*x509.Certificate) error
	connection  func(tls.ConnectionState) error
}

func checksOf(cfg *tls.Config) checks { return checks{cfg.VerifyPeerCertificate, cfg.VerifyConnection} }

// run calls them in the order of crypto/tls.
func (c checks) run(state tls.ConnectionState) error {
	if c.certificate != nil {
		var raw [][]byte
		for _, certificate := range state.PeerCertificates {
			raw = append(raw, certificate.Raw)
		}
		if err := c.certificate(raw, state.VerifiedChains); err != nil {
			return err
		}
	}
	if c.connection == nil {
		return nil
	}
	return c.connection(state)
}

// A tls.Config has no field for a link to its files. Load keeps one in UnwrapSession, which survives Clone, and for which an application
// has no use because nodes resume no sessions.

// linkError carries that link.
type linkError struct{ files *files }

func (linkError) Error() string { return "empty session ticket" }

// unwrapSession resumes no session, and answers the empty ticket with the link.
func (f *files) unwrapSession(ticket []byte, _ tls.ConnectionState) (*tls.SessionState, error) {
	if ticket == nil {
		return nil, linkError{f}
	}
	return nil, nil //nolint:nilnil // this declines the ticket
}

// filesOf returns the files of a configuration from Load, or nil.
func filesOf(cfg *tls.Config) *files {
	if cfg == nil || cfg.UnwrapSession == nil {
		return nil
	}
	_, err := cfg.UnwrapSession(nil, tls.ConnectionState{})
	link, _ := errors.AsType[linkError](err)
	return link.files
}
