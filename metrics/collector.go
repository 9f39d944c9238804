package metrics

import (
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"railyard/rail"
	"railyard/snapshot"
)

// Collector returns a collector for a node's rails, windows, actors and operations. It calls look, normally actors.Node.Snapshot, on
// each scrape. Use it together with [Watch].
func Collector(look func() snapshot.Node) prometheus.Collector { return &collector{look} }

type collector struct{ look func() snapshot.Node }

var (
	ofPeer = []string{"peer"}
	ofRail = []string{"peer", "rail", "local", "remote"}

	buildInfo = describe("railyard_build_info", "Always 1, labeled with build information.", "version", "go_version")
	startTime = describe("railyard_start_time_seconds", "Start time of the node since the Unix epoch, in seconds.")
	copies    = describe("railyard_message_copy_bytes_total", "Bytes sent again on another rail because one was late.")
	messages  = describe("railyard_messages_total", "Messages to and from other nodes.", "direction")
	total     = describe("railyard_bytes_total", "Bytes transferred on all rails, including headers and retransmissions.", "direction")
	ended     = describe("railyard_operations_total", "Puts, gets and flushes that were completed, canceled or refused.", "result")
	putTime   = describe("railyard_put_seconds", "Put latency from start to completion, in seconds.")
	getTime   = describe("railyard_get_seconds", "Get latency from start to completion, in seconds.")
	sendTime  = describe("railyard_message_seconds",
		"Time until the peer acknowledged a message, in seconds. Samples one message at a time per rail.")
	regions      = describe("railyard_regions", "Registered regions.")
	regionsLimit = describe("railyard_regions_limit", "Maximum number of registered regions.")
	overloaded   = describe("railyard_overloaded", "1 while the node's goroutines wait 10 ms or more for a CPU.")
	endpoints    = describe("railyard_endpoints", "Peers that have a session with this node.")
	rails        = describe("railyard_rails", "Rails in each state.", "state")

	window      = describe("railyard_window_bytes", "Maximum size of the peer's flow-control window, in bytes.", ofPeer...)
	windowUsed  = describe("railyard_window_used_bytes", "Message bytes that the peer's actors have not yet processed.", ofPeer...)
	windowFull  = describe("railyard_window_full_total", "Sends that found the flow-control window full.", ofPeer...)
	open        = describe("railyard_operations_open", "Puts, gets and flushes in flight.", ofPeer...)
	independent = describe("railyard_independent_paths", "Working rails to the peer that share no NIC at either end.", ofPeer...)

	peerUp     = describe("railyard_peer_up", "Whether a rail to the peer works. A lost peer stays at 0 for an hour.", ofPeer...)
	nicDrained = describe("railyard_nic_drained", "Whether the local NIC is drained. Its rails then do not count as down.", "nic")

	railUp       = describe("railyard_rail_up", "Whether the rail is up or in probation. Absent while it is out of service.", ofRail...)
	railBytes    = describe("railyard_rail_bytes_total", "Bytes transferred on the rail.", append(ofRail[:4:4], "direction")...)
	railInFlight = describe("railyard_rail_in_flight_bytes", "Bytes sent and not acknowledged.", ofRail...)
	railTrip     = describe("railyard_rail_round_trip_seconds", "Smoothed round-trip time, in seconds.", ofRail...)
	railRate     = describe("railyard_rail_rate_bytes_per_second",
		"Estimated capacity of the rail, in bytes per second. Bulk both ways can make a reading several times too high.", ofRail...)
	railWeight = describe("railyard_rail_weight",
		"Fraction of its normal traffic that the rail gets: below 1 in probation, and 0 while it is slow, lossy or a standby.", ofRail...)
	railLoss = describe("railyard_rail_loss_ratio",
		"Recent fraction of the packets sent on the rail that were lost. Only for TCP on Linux.", ofRail...)
	railDegraded = describe("railyard_rail_degraded", "Whether traffic avoids the rail for that reason.", append(ofRail[:4:4], "reason")...)
	railLost     = describe("railyard_rail_restarts_total", "Connections lost on the rail.", ofRail...)
)

var described = []*prometheus.Desc{buildInfo, startTime, messages, copies, total, ended, putTime, getTime, sendTime, regions, regionsLimit,
	overloaded, memoryLimit, memoryUsed, memoryPromised, memoryWaiting, memoryPaused, memoryHolder,
	backlogged, backlogAge, backlogMessages, backlogRate, backlogSender, restarts, shed, lost,
	callTime, peerCalls, peerUnanswered, peerCallsOpen, peerCallTime, peerCallSlowest, peerInfo,
	rdmaRegistrations, rdmaPinned, rdmaFailures, rdmaPayload, rdmaCopied, rdmaKeysRefused,
	certificateExpiry, certificateStatus, certificateReload, topicsRunning, topicSubscribers, topicLag, topicGaps,
	clusterMembers, clusterQuorum, clusterLeft, clusterLosses, clusterRemoved, clusterSpare, clusterVoter,
	grainsRunning, grainActivations, grainFailures, storeUsable, storeFailing, callOutcomes,
	endpoints, rails, window, windowUsed, windowFull, open, independent, peerUp, nicDrained,
	railUp, railBytes, railInFlight, railTrip, railRate, railWeight, railLoss, railDegraded, railLost}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range described {
		to <- d
	}
}

// scrape is where one collection goes.
type scrape chan<- prometheus.Metric

func (s scrape) gauge(d *prometheus.Desc, value float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func (s scrape) flag(d *prometheus.Desc, set bool, labels ...string) {
	value := 0.0
	if set {
		value = 1
	}
	s.gauge(d, value, labels...)
}

func (s scrape) counter(d *prometheus.Desc, value uint64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
}

func (s scrape) seconds(d *prometheus.Desc, total time.Duration, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, total.Seconds(), labels...)
}

// times makes a histogram; its last bucket has no limit.
func (s scrape) times(d *prometheus.Desc, t snapshot.Times) {
	buckets, below := make(map[float64]uint64, len(t.Buckets)), uint64(0)
	for i, n := range t.Buckets {
		below += n
		if i < len(t.Buckets)-1 {
			buckets[snapshot.Limit(i).Seconds()] = below
		}
	}
	s <- prometheus.MustNewConstHistogram(d, below, t.Sum.Seconds(), buckets)
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(to chan<- prometheus.Metric) {
	n, s := c.look(), scrape(to)
	build := snapshot.ThisBuild()
	s.gauge(buildInfo, 1, build.Version, build.Go)
	s.gauge(startTime, float64(n.Started.UnixMilli())/1000)
	t := n.Totals
	s.counter(messages, t.MessagesSent, "out")
	s.counter(messages, t.MessagesReceived, "in")
	s.counter(copies, t.MessageCopyBytes)
	s.counter(total, t.BytesOut, "out")
	s.counter(total, t.BytesIn, "in")
	s.counter(ended, t.Completed, "completed")
	s.counter(ended, t.Canceled, "canceled")
	s.counter(ended, t.Refused, "refused")
	s.times(putTime, t.Puts)
	s.times(getTime, t.Gets)
	s.times(sendTime, t.Messages)
	s.gauge(regions, float64(n.Regions.Live))
	s.gauge(regionsLimit, float64(n.Regions.Limit))
	s.flag(overloaded, n.Overloaded)
	s.memory(&n.Memory)
	s.actors(&n.Actors)
	s.times(callTime, n.Calls.Times)
	s.rdma(n.RDMA)
	s.tls(n.TLS)
	s.cluster(&n)
	s.grains(n.Grains)
	s.topics(&n)
	s.store(n.Store)
	s.outcomes(n.Outcomes)
	s.gauge(endpoints, float64(len(n.Endpoints)))
	s.peers(&n)
	s.nics(n.NICs)
	states := make(map[rail.State]int)
	for i := range n.Endpoints {
		s.endpoint(&n.Endpoints[i], states)
	}
	for state := rail.Connecting; state <= rail.Probation; state++ {
		s.gauge(rails, float64(states[state]), state.String())
	}
}

func (s scrape) peers(n *snapshot.Node) {
	up := make(map[string]bool)
	for _, peer := range n.LostPeers {
		up[peer] = false
	}
	for _, e := range n.Endpoints {
		up[e.Peer] = slices.ContainsFunc(e.Rails, func(r snapshot.Rail) bool { return r.Working() })
	}
	for peer, works := range up {
		s.flag(peerUp, works, peer)
	}
}

func (s scrape) nics(list []snapshot.NIC) {
	drained := make(map[string]bool) // a NIC may have several addresses
	for _, nic := range list {
		drained[label(nic.Name)] = nic.Drained
	}
	for name, is := range drained {
		s.flag(nicDrained, is, name)
	}
}

func (s scrape) endpoint(e *snapshot.Endpoint, states map[rail.State]int) {
	s.gauge(peerInfo, 1, e.Peer, label(e.Name))
	s.calls(e.Peer, &e.Calls)
	s.gauge(window, float64(e.Window), e.Peer)
	s.gauge(windowUsed, float64(e.UnderWay), e.Peer)
	s.counter(windowFull, e.Full, e.Peer)
	s.gauge(open, float64(e.Open), e.Peer)
	s.gauge(independent, float64(e.IndependentPaths), e.Peer)
	for i := range e.Rails {
		r := &e.Rails[i]
		states[r.State]++
		of := []string{e.Peer, strconv.FormatUint(uint64(r.ID), 10), r.Local, r.Remote}
		if !r.OutOfService {
			s.flag(railUp, r.Working(), of...)
		}
		s.counter(railBytes, r.BytesOut, append(of[:4:4], "out")...)
		s.counter(railBytes, r.BytesIn, append(of[:4:4], "in")...)
		s.gauge(railInFlight, float64(r.InFlight), of...)
		s.gauge(railTrip, float64(r.RoundTrip)/1e6, of...)
		s.gauge(railRate, r.Rate, of...)
		s.gauge(railWeight, r.Weight, of...)
		s.gauge(railLoss, r.Loss, of...)
		for _, reason := range [...]rail.Degradation{rail.Lossy, rail.Slow} {
			s.flag(railDegraded, r.Degraded == reason && !r.OutOfService, append(of[:4:4], string(reason))...)
		}
		s.counter(railLost, r.Restarts, of...)
	}
}
