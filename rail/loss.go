package rail

// LossCounter is a Conn that can tell how many of its packets were lost. Traffic avoids a rail that loses many more than the others.
type LossCounter interface {
	Conn
	// Packets returns totals since the connection was made, which may wrap around. It must not block.
	Packets() (sent, lost uint32, ok bool)
}
