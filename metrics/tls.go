package metrics

import "railyard/snapshot"

var (
	certificateExpiry = describe("railyard_certificate_expiry_timestamp_seconds",
		"End of the TLS certificate's validity since the Unix epoch, in seconds.", "use")
	certificateStatus = describe("railyard_certificate_status", "Whether the TLS certificate has this status.", "use", "status")
	certificateReload = describe("railyard_certificate_reload_failed", "Whether the latest attempt to reload the TLS certificate failed.")
)

func (s scrape) tls(t snapshot.TLS) {
	if len(t.Certificates) == 0 && t.ReloadError == "" {
		return
	}
	s.flag(certificateReload, t.ReloadError != "")
	for _, c := range t.Certificates {
		s.gauge(certificateExpiry, float64(c.NotAfter.Unix()), c.Use)
		for _, status := range []string{snapshot.CertificateValid, snapshot.CertificateExpiring, snapshot.CertificateInvalid} {
			s.flag(certificateStatus, c.Status == status, c.Use, status)
		}
	}
}
