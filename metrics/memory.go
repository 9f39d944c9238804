package metrics

import "railyard/snapshot"

var (
	memoryLimit = describe("railyard_memory_limit_bytes", "Size of the memory budget for what peers send (Config.MaxMemory), in bytes.")
	memoryUsed  = describe("railyard_memory_used_bytes",
		"Bytes of the budget that are taken by messages of connected peers, messages of departed peers, and unread streams.", "use")
	memoryPromised = describe("railyard_memory_promised_bytes", "Credit that peers have not used, in bytes.")
	memoryWaiting  = describe("railyard_memory_waiting_peers", "Peers that have a message for which there is no memory yet.")
	memoryPaused   = describe("railyard_memory_paused_actors", "Actors that hold their share of the budget, so that their senders wait.")
	memoryHolder   = describe("railyard_memory_holder_bytes",
		"Bytes held by the five largest actors, peers and services. Absent below 1 % of the budget.", "kind", "name")
)

func (s scrape) memory(m *snapshot.Memory) {
	s.gauge(memoryLimit, float64(m.Limit))
	s.gauge(memoryUsed, float64(m.Messages-m.Departed), "messages")
	s.gauge(memoryUsed, float64(m.Departed), "departed")
	s.gauge(memoryUsed, float64(m.Streams), "streams")
	s.gauge(memoryPromised, float64(m.Promised))
	s.gauge(memoryWaiting, float64(m.WaitingPeers))
	s.gauge(memoryPaused, float64(m.PausedActors))
	for kind, holders := range map[string][]snapshot.Holder{"actor": m.Actors, "peer": m.Peers, "service": m.Services} {
		byLabel := make(map[string]uint64) // two names may have the same label
		for _, h := range holders {
			if h.Bytes >= m.Limit/100 { // smaller holders change all the time, and each would start a series
				byLabel[label(h.Name)] += h.Bytes
			}
		}
		for name, bytes := range byLabel {
			s.gauge(memoryHolder, float64(bytes), kind, name)
		}
	}
}
