package snapshot

import "time"

// TLS describes a node's certificates. It is zero without TLS.
type TLS struct {
	// Certificates has the node's own certificate and, of the CAs that it depends on, the one that needs attention first.
	Certificates []Certificate `json:"certificates,omitempty"`
	// ReloadError is why changed files, or the application's callback, yield no certificate. It is empty if they do.
	ReloadError string `json:"reload_error,omitempty"`
}

// Certificate describes one certificate.
type Certificate struct {
	// Use is "node" or "authority".
	Use       string    `json:"use"`
	Subject   string    `json:"subject"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
	Status    string    `json:"status"`
}

// The values of Certificate.Status.
const (
	CertificateValid = "valid"
	// CertificateExpiring means that less than a quarter of its life is left, and less than 30 days.
	CertificateExpiring = "expiring"
	// CertificateInvalid means that it has expired, or is not yet valid.
	CertificateInvalid = "invalid"
)
