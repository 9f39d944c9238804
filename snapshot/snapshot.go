package snapshot

import (
	"encoding/json"
	"time"

	"railyard/rail"
)

// Node is one node at one moment.
type Node struct {
	At      time.Time `json:"at"`
	Started time.Time `json:"started"`
	// Name is the node's label, Address the address in its PIDs, and Incarnation a random id of this run.
	Name        string `json:"name"`
	Address     string `json:"address"`
	Incarnation string `json:"incarnation"`
	Version     string `json:"version"`
	// Listening has the address that peers dial for each local NIC.
	Listening []string `json:"listening"`
	// NICs describes the same devices, and drained ones that are absent.
	NICs []NIC `json:"nics,omitempty"`
	// LostPeers are the addresses of peers that vanished without a goodbye in the last hour, and have not come back.
	LostPeers []string `json:"lost_peers,omitempty"`
	// PastNames has, by address, the names of the latest 512 named peers whose sessions have ended, until a new session begins there.
	PastNames map[string]string `json:"past_names,omitempty"`
	// Overloaded is set while the node's goroutines have been waiting 10 ms or more for a CPU, for some seconds.
	Overloaded bool `json:"overloaded,omitempty"`

	Totals    Totals     `json:"totals"`
	Regions   Regions    `json:"regions"`
	Memory    Memory     `json:"memory,omitzero"`
	Streams   Streams    `json:"streams,omitzero"`
	RDMA      RDMA       `json:"rdma,omitzero"`
	TLS       TLS        `json:"tls,omitzero"`
	Cluster   Cluster    `json:"cluster,omitzero"`
	Actors    Actors     `json:"actors,omitzero"`
	Calls     Calls      `json:"calls,omitzero"`
	Endpoints []Endpoint `json:"endpoints"`

	// Members lists the members of the node's cluster, with any provider. Grains counts this member's grains, if it uses grain.Lookup.
	Members []Member    `json:"members,omitempty"`
	Grains  []GrainKind `json:"grains,omitempty"`
	// FailedMembers lists those that package actors/membership has removed without a goodbye, for ten minutes or until they are replaced.
	FailedMembers []Member `json:"failed_members,omitempty"`
	// Voters has the addresses of the members whose majority may run grains, the longest serving first. It is empty until the cluster is
	// founded, and while a member runs v0.13.0. MissingVoters has those that do not answer, also if they are only about to be admitted.
	Voters        []string `json:"voters,omitempty"`
	MissingVoters []string `json:"missing_voters,omitempty"`
	// Topics is zero unless the node has topics or subscribers, or has had a gap.
	Topics Topics `json:"topics,omitzero"`

	// Store is that of the node's durable grains.
	Store Store `json:"store,omitzero"`

	// Outcomes counts the calls that this node has made: first those to PIDs, then those to each kind of grain.
	Outcomes []Outcomes `json:"outcomes,omitempty"`
	// FailedCalls is zero unless a call has failed in the last ten seconds.
	FailedCalls FailedCalls `json:"failed_calls,omitzero"`

	// Events and Failovers are the most recent ones, oldest first. [Log.Fill] sets them.
	Events    []Event    `json:"events"`
	Failovers []Failover `json:"failovers"`
	// Problems is the node's overall state, most severe first. The admin server sets it, and leaves it empty if all is well.
	Problems []Problem `json:"problems,omitempty"`
	// Panels holds the state of the application's dashboard panels, by name.
	Panels map[string]json.RawMessage `json:"panels,omitempty"`
}

// NIC is one local device.
type NIC struct {
	// Name is what a drain takes: the network interface, or else the address.
	Name    string    `json:"name"`
	Address string    `json:"address"`
	Role    rail.Role `json:"role"`
	Drained bool      `json:"drained"`
	// InUse is set for a drained NIC that cannot be unplugged yet, or is the last resort for a peer.
	InUse bool `json:"in_use,omitempty"`
}

// Totals are counters since the node started, including past peers.
type Totals struct {
	MessagesSent     uint64 `json:"messages_sent"`
	MessagesReceived uint64 `json:"messages_received"`
	// Completed, Canceled and Refused count puts, gets and flushes that succeeded, were canceled, or were rejected by the peer.
	Completed uint64 `json:"operations_completed"`
	Canceled  uint64 `json:"operations_canceled"`
	Refused   uint64 `json:"operations_refused"`
	BytesOut  uint64 `json:"bytes_out"`
	BytesIn   uint64 `json:"bytes_in"`
	// Retired counts lost connections, and ReroutedBytes the bytes retransmitted because of them.
	Retired       uint64 `json:"generations_retired"`
	ReroutedBytes uint64 `json:"rerouted_bytes"`

	Puts     Times `json:"put_times"`
	Gets     Times `json:"get_times"`
	Messages Times `json:"message_times"`

	// MessageCopyBytes counts the bytes of messages, puts and gets that were sent again on another rail because one was late.
	MessageCopyBytes uint64 `json:"message_copy_bytes"`
}

// Times is a latency histogram. Buckets[i] counts durations from 2^(i-1) to below 2^i microseconds, and the last has no upper
// bound.
type Times struct {
	Buckets []uint64      `json:"buckets"`
	Sum     time.Duration `json:"sum_ns"`
}

// Limit returns a bucket's upper bound.
func Limit(bucket int) time.Duration { return time.Microsecond << bucket }

// Count returns the number of samples.
func (t Times) Count() (n uint64) {
	for _, k := range t.Buckets {
		n += k
	}
	return n
}

// Since returns the samples added since an earlier snapshot of the same node.
func (t Times) Since(before Times) Times {
	if len(before.Buckets) != len(t.Buckets) {
		return t
	}
	d := Times{Buckets: make([]uint64, len(t.Buckets)), Sum: t.Sum - before.Sum}
	for i, n := range t.Buckets {
		if n < before.Buckets[i] { // another life of the node
			return t
		}
		d.Buckets[i] = n - before.Buckets[i]
	}
	return d
}

// Quantile returns an upper bound, within a factor of two, on the quantile q (0 to 1). It returns false if there are no samples.
func (t Times) Quantile(q float64) (time.Duration, bool) {
	n := t.Count()
	if n == 0 {
		return 0, false
	}
	rank, seen := q*float64(n), uint64(0)
	for i, k := range t.Buckets {
		if seen += k; k > 0 && float64(seen) >= rank {
			return Limit(i), true
		}
	}
	return Limit(len(t.Buckets) - 1), true
}

// Regions is the node's registered memory.
type Regions struct {
	Live  int `json:"live"`
	Limit int `json:"limit"`
}

// Endpoint is one peer.
type Endpoint struct {
	Peer string `json:"peer"` // its address
	Name string `json:"name"`
	// WireVersion and Features are what the two nodes agreed on. The version is 0 before the first handshake.
	WireVersion uint32   `json:"wire_version"`
	Features    []string `json:"features"`
	// Window is the peer's flow-control window in bytes, and UnderWay the part in use. Full counts the sends that found no credit.
	Window   uint64 `json:"window_bytes"`
	UnderWay uint64 `json:"under_way_bytes"`
	Full     uint64 `json:"window_full"`
	// Open is the number of operations that have not completed.
	Open             int    `json:"operations_open"`
	MessagesSent     uint64 `json:"messages_sent"`
	MessagesReceived uint64 `json:"messages_received"`
	Completed        uint64 `json:"operations_completed"`
	Rails            []Rail `json:"rails"`
	// IndependentPaths counts the working rails that share no NIC.
	IndependentPaths int `json:"independent_paths"`
	// Calls is zero until this node has called the peer in this session.
	Calls Calls `json:"calls,omitzero"`
}

// Rail is one path to a peer.
type Rail struct {
	ID     uint32     `json:"rail"`
	Kind   string     `json:"kind"`
	Local  string     `json:"local"`
	Remote string     `json:"remote"`
	State  rail.State `json:"state"`
	// Reason says why it is not up.
	Reason     string `json:"reason,omitempty"`
	Generation uint64 `json:"generation"`
	Restarts   uint64 `json:"restarts"`
	// Weight is the fraction of its normal traffic share that the rail gets, from 0 to 1.
	Weight   float64 `json:"weight"`
	InFlight uint64  `json:"in_flight_bytes"`
	// Rate is the estimated capacity in bytes per second. For throughput, compare BytesOut between snapshots.
	Rate      float64 `json:"rate_bytes_per_s"`
	RoundTrip int64   `json:"round_trip_us"`
	Since     int64   `json:"since_ms"` // how long it has been in State
	BytesOut  uint64  `json:"bytes_out"`
	BytesIn   uint64  `json:"bytes_in"`
	// Role, Drained and OutOfService are those of [rail.Status].
	Role         rail.Role `json:"role,omitempty"`
	Drained      bool      `json:"drained,omitempty"`
	OutOfService bool      `json:"out_of_service,omitempty"`
	// Loss, Degraded and DegradedReason are too.
	Loss           float64          `json:"loss,omitempty"`
	Degraded       rail.Degradation `json:"degraded,omitempty"`
	DegradedReason string           `json:"degraded_reason,omitempty"`
}

// OfRail converts a rail's status.
func OfRail(s rail.Status) Rail {
	return Rail{
		ID: uint32(s.ID), Kind: s.Kind, Local: s.Local, Remote: s.Remote, State: s.State, Reason: s.Reason,
		Generation: s.Generation, Restarts: s.Restarts, Weight: s.Weight, InFlight: s.BytesInFlight, Rate: s.Rate,
		RoundTrip: s.RoundTrip.Microseconds(), Since: s.Since.Milliseconds(), BytesOut: s.BytesOut, BytesIn: s.BytesIn,
		Role: s.Role, Drained: s.Drained, OutOfService: s.OutOfService,
		Loss: s.Loss, Degraded: s.Degraded, DegradedReason: s.DegradedReason,
	}
}

// Working reports whether the rail is up or in probation.
func (r *Rail) Working() bool { return r.State == rail.Up || r.State == rail.Probation }
