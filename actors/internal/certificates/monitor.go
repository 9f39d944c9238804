package certificates

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"railyard/snapshot"
)

const (
	// A certificate is expiring in the last quarter of its life, but for at most maxNotice. A fixed period would make a short-lived
	// certificate expire from its first day; automatic renewal usually happens when a third or more is left.
	maxNotice = 30 * 24 * time.Hour
	// callbackInterval is how often an application's own callback is asked for its certificate.
	callbackInterval = time.Minute
)

// statuses are ordered by urgency.
var statuses = []string{snapshot.CertificateValid, snapshot.CertificateExpiring, snapshot.CertificateInvalid}

func statusOf(c *x509.Certificate, now time.Time) string {
	switch {
	case now.After(c.NotAfter), now.Before(c.NotBefore):
		return snapshot.CertificateInvalid
	case c.NotAfter.Sub(now) < min(c.NotAfter.Sub(c.NotBefore)/4, maxNotice):
		return snapshot.CertificateExpiring
	}
	return snapshot.CertificateValid
}

// Monitor warns once of each change for the worse in a node's certificates. Only Status may be called concurrently.
type Monitor struct {
	cfg    *tls.Config
	log    *zap.Logger
	status atomic.Pointer[snapshot.TLS]

	source    source
	inspected time.Time
	chains    [][]*x509.Certificate // of source.pairs
	// failure is the problem found by the previous check, and logged the latest one in the log.
	failure, logged string
}

// NewMonitor returns a monitor of cfg. Its status is empty until Run is called.
func NewMonitor(cfg *tls.Config, log *zap.Logger) *Monitor {
	m := &Monitor{cfg: cfg, log: log}
	m.status.Store(new(snapshot.TLS))
	return m
}

// Status returns the result of the latest check.
func (m *Monitor) Status() snapshot.TLS {
	s := *m.status.Load()
	s.Certificates = slices.Clone(s.Certificates)
	return s
}

// Run checks the certificates until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	for {
		m.check(time.Now())
		select {
		case <-ctx.Done():
			return
		case <-time.After(checkInterval):
		}
	}
}

func (m *Monitor) check(now time.Time) {
	if m.source.files || now.Sub(m.inspected) >= callbackInterval {
		m.refresh(now)
	}
	var leaves, issuers []*x509.Certificate
	for _, chain := range m.chains {
		leaves, issuers = append(leaves, chain[0]), append(issuers, chain[1:]...)
	}
	next := &snapshot.TLS{Certificates: slices.Concat(mostUrgent("node", leaves, now), mostUrgent("authority", issuers, now)),
		ReloadError: m.confirmedFailure()}
	previous := m.status.Swap(next)
	for _, c := range next.Certificates {
		if !slices.Contains(previous.Certificates, c) {
			m.logStatus(c)
		}
	}
}

// refresh finds out which certificates are in use. If the callback fails, the previous ones remain.
func (m *Monitor) refresh(now time.Time) {
	m.inspected = now
	s, err := inspect(m.cfg)
	if err != nil {
		m.source.failure = err.Error()
		return
	}
	if !s.files || !slices.Equal(s.pairs, m.source.pairs) {
		m.chains = nil
		for _, pair := range s.pairs {
			if chain := chainOf(pair, s.roots, now); len(chain) > 0 {
				m.chains = append(m.chains, chain)
			}
		}
	}
	if !s.logsFailures {
		logSkipped(m.log, m.source.skipped, s.skipped)
	}
	m.source = s
}

// confirmedFailure logs and returns a failure that two checks in a row have found. A renewal does not replace all files at one instant.
func (m *Monitor) confirmedFailure() string {
	previous := m.failure
	m.failure = m.source.failure
	if m.failure == "" || previous == "" {
		m.logged = ""
		return ""
	}
	if m.failure != m.logged && !m.source.logsFailures {
		message := reloadFailed
		if !m.source.files {
			message = "cannot get the TLS certificate; its expiry is not monitored"
		}
		m.log.Warn(message, zap.String("error", m.failure))
	}
	m.logged = m.failure
	return m.failure
}

// mostUrgent describes the certificate that needs attention first, if there is any.
func mostUrgent(use string, list []*x509.Certificate, now time.Time) []snapshot.Certificate {
	if len(list) == 0 {
		return nil
	}
	urgency := func(c *x509.Certificate) int { return slices.Index(statuses, statusOf(c, now)) }
	c := slices.MinFunc(list, func(a, b *x509.Certificate) int { return cmp.Or(urgency(b)-urgency(a), a.NotAfter.Compare(b.NotAfter)) })
	return []snapshot.Certificate{
		{Use: use, Subject: c.Subject.String(), NotBefore: c.NotBefore, NotAfter: c.NotAfter, Status: statusOf(c, now)},
	}
}

func (m *Monitor) logStatus(c snapshot.Certificate) {
	log := m.log.With(zap.String("use", c.Use), zap.String("subject", c.Subject), zap.Time("not_before", c.NotBefore),
		zap.Time("not_after", c.NotAfter))
	switch c.Status {
	case snapshot.CertificateInvalid:
		log.Error("TLS certificate has expired or is not yet valid; rails cannot reconnect")
	case snapshot.CertificateExpiring:
		log.Warn("TLS certificate expires soon; renew it")
	default:
		log.Info("TLS certificate in use")
	}
}
