package snapshot

// Memory is the use of a node's memory budget (Config.MaxMemory), in bytes.
type Memory struct {
	Limit uint64 `json:"limit"`
	// Messages is taken by messages that local actors have not processed. Departed is the part of it from sessions that have ended.
	Messages uint64 `json:"messages"`
	Departed uint64 `json:"departed"`
	// Streams is taken by bytes that have not been read.
	Streams uint64 `json:"streams"`
	// Promised is credit that peers have not used. The node takes it back when memory is short.
	Promised uint64 `json:"promised"`
	// WaitingPeers counts the peers that have a message for which there is no memory yet.
	WaitingPeers int `json:"waiting_peers"`
	// PausedActors counts the actors that hold their share of the budget, so that their senders wait.
	PausedActors int `json:"paused_actors"`
	// Actors, Peers and Services are the largest holders of each kind, up to five, largest first.
	Actors   []Holder `json:"actors,omitempty"`
	Peers    []Holder `json:"peers,omitempty"`
	Services []Holder `json:"services,omitempty"`
}

// Used returns the bytes that are taken by messages and streams.
func (m Memory) Used() uint64 { return m.Messages + m.Streams }

// Holder is an actor, peer or service, and the bytes of unprocessed messages and unread streams that it accounts for.
type Holder struct {
	Name  string `json:"name"`
	Bytes uint64 `json:"bytes"`
}
