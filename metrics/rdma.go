package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"railyard/snapshot"
)

var (
	rdmaRegistrations = describe("railyard_rdma_registrations", "Registrations of application memory with RDMA devices.")
	rdmaPinned        = describe("railyard_rdma_pinned_bytes", "Bytes that count against RLIMIT_MEMLOCK.")
	rdmaFailures      = describe("railyard_rdma_registration_failures_total", "Registrations that failed or exceeded the limit.")
	rdmaPayload       = describe("railyard_rdma_payload_bytes_total",
		"Payload of puts and gets on RDMA rails: zero_copy, copied, or fallback if the peer could not register the region.", "path")
	rdmaCopied      = describe("railyard_rdma_copied_bytes_total", "Payload that went through a bounce buffer.", "reason")
	rdmaKeysRefused = describe("railyard_rdma_keys_refused_total", "Remote keys refused, so that the peer copied its puts.", "reason")
)

func (s scrape) rdma(r snapshot.RDMA) {
	s.gauge(rdmaRegistrations, float64(r.Registrations))
	s.gauge(rdmaPinned, float64(r.PinnedBytes))
	s.counter(rdmaFailures, r.RegistrationFailures)
	s.counter(rdmaPayload, r.ZeroCopyBytes, "zero_copy")
	s.counter(rdmaPayload, r.CopiedBytes, "copied")
	s.counter(rdmaPayload, r.FallbackBytes, "fallback")
	s.copyReasons(rdmaCopied, r.Copied)
	s.copyReasons(rdmaKeysRefused, r.KeysRefused)
}

func (s scrape) copyReasons(d *prometheus.Desc, r snapshot.CopyReasons) {
	for reason, n := range map[string]uint64{"small": r.Small, "unregistered": r.Unregistered, "registering": r.Registering,
		"registration_failed": r.RegistrationFailed, "no_window": r.NoWindow, "unsupported": r.Unsupported, "checksums": r.Checksums,
		"read_ahead": r.ReadAhead} {
		s.counter(d, n, reason)
	}
}
