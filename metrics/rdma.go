package metrics

import "railyard/snapshot"

var (
	rdmaRegistrations = describe("railyard_rdma_registrations", "Registrations of application memory with RDMA devices.")
	rdmaPinned        = describe("railyard_rdma_pinned_bytes", "Bytes that count against RLIMIT_MEMLOCK.")
	rdmaFailures      = describe("railyard_rdma_registration_failures_total", "Registrations that failed or exceeded the limit.")
	rdmaPayload       = describe("railyard_rdma_payload_bytes_total", "Payload of puts and gets on RDMA rails.", "path")
)

func (s scrape) rdma(r snapshot.RDMA) {
	s.gauge(rdmaRegistrations, float64(r.Registrations))
	s.gauge(rdmaPinned, float64(r.PinnedBytes))
	s.counter(rdmaFailures, r.RegistrationFailures)
	s.counter(rdmaPayload, r.ZeroCopyBytes, "zero_copy")
	s.counter(rdmaPayload, r.CopiedBytes, "copied")
	s.counter(rdmaPayload, r.FallbackBytes, "fallback")
}
