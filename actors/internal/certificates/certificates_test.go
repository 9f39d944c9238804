package certificates

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/internal/support/certs"
	"railyard/snapshot"
)

func newLeaf(t *testing.T, life time.Duration) (*certs.Authority, *certs.Leaf) {
	authority, err := certs.New("a test") // valid for a day
	require.NoError(t, err)
	leaf, err := authority.Issue(certs.Request{For: life})
	require.NoError(t, err)
	return authority, leaf
}

func TestNoPartOfAPEMFileIsSkippedSilently(t *testing.T) {
	_, leaf := newLeaf(t, 0)
	one := string(leaf.CertPEM)
	lines := strings.SplitAfter(one, "\n")
	for name, text := range map[string]string{
		"plain":                one + one,
		"comments":             "subject=CN = a\n=====\n" + one + "# -----BEGIN CERTIFICATE-----\n\n" + one + "the end",
		"CRLF":                 strings.ReplaceAll(one+one, "\n", "\r\n"),
		"byte order marks":     "\uFEFF" + one + "\uFEFF" + one,
		"indented":             one + "  " + strings.ReplaceAll(one, "\n", "\n  "),
		"no newline between":   strings.TrimSpace(one) + one,
		"one is commented out": one + "#" + strings.ReplaceAll(one, "\n", "\n#") + "\n" + one,
		"trailing spaces":      strings.ReplaceAll(one+one, "\n", " \t\r\n"),
		"with a key":           one + string(leaf.Key) + one,
		"without a last line":  one + strings.TrimSpace(one),
	} {
		f := parsePEM(text)
		require.Empty(t, f.skipped, name)
		require.Len(t, f.certificates, 2, name)
	}
	for name, text := range map[string]string{
		"no BEGIN":       strings.Join(lines[1:], ""),
		"no END":         strings.Join(lines[:3], "") + one,
		"a missing line": lines[0] + strings.Join(lines[2:], ""),
		"bad base64":     lines[0] + "!" + strings.Join(lines[1:], ""),
		"another type":   strings.ReplaceAll(one, "CERTIFICATE", "TRUSTED CERTIFICATE"),
		"UTF-16":         strings.Join(strings.Split(one, ""), "\x00"),
	} {
		f := parsePEM(one + text + "\n" + one)
		require.ErrorContains(t, newDamage(nil, f.skipped), "line ", name)
		require.GreaterOrEqual(t, len(f.certificates), 2, name)
	}
	for n := 1; n < len(one)-1; n++ {
		require.Error(t, newDamage(nil, parsePEM(one+one[:n]).skipped), "cut off after %d bytes", n)
	}
}

func TestMonitorWarnsOnceOfEachStage(t *testing.T) {
	authority, leaf := newLeaf(t, 1000*24*time.Hour)
	for name, cfg := range map[string]*tls.Config{
		"static":               {Certificates: []tls.Certificate{leaf.TLS}},
		"GetCertificate":       {GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &leaf.TLS, nil }},
		"GetClientCertificate": {GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &leaf.TLS, nil }},
	} {
		cfg.RootCAs = authority.Pool()
		core, logs := observer.New(zap.WarnLevel)
		m, start := NewMonitor(cfg, zap.New(core)), time.Now()
		for _, step := range []struct {
			hours           int
			node, authority string
			warnings        int
		}{
			{0, snapshot.CertificateValid, snapshot.CertificateValid, 0},
			{20, snapshot.CertificateValid, snapshot.CertificateExpiring, 1},
			{21, snapshot.CertificateValid, snapshot.CertificateExpiring, 1},
			{25, snapshot.CertificateValid, snapshot.CertificateInvalid, 2},
			{969 * 24, snapshot.CertificateValid, snapshot.CertificateInvalid, 2},
			{971 * 24, snapshot.CertificateExpiring, snapshot.CertificateInvalid, 3},
			{1001 * 24, snapshot.CertificateInvalid, snapshot.CertificateInvalid, 4},
		} {
			m.check(start.Add(time.Duration(step.hours) * time.Hour))
			list := m.Status().Certificates
			require.Len(t, list, 2, "%s %+v", name, step)
			require.Equal(t, []string{step.node, step.authority}, []string{list[0].Status, list[1].Status}, "%s %+v", name, step)
			require.Equal(t, step.warnings, logs.Len(), "%s %+v", name, step)
		}
	}
}

func TestMonitorReportsAFailingCallback(t *testing.T) {
	for want, callback := range map[string]func(*tls.CertificateRequestInfo) (*tls.Certificate, error){
		"no agent": func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return nil, errors.New("no agent") },
		"panicked": func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) { return nil, r.Context().Err() },
	} {
		core, logs := observer.New(zap.WarnLevel)
		m := NewMonitor(&tls.Config{GetClientCertificate: callback}, zap.New(core))
		for i := range 5 {
			m.check(time.Now().Add(time.Duration(i) * callbackInterval))
		}
		require.Equal(t, 1, logs.Len())
		require.Contains(t, m.Status().ReloadError, want)
	}
}
