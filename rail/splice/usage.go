package splice

import "sync/atomic"

// Usage sums up the pools of one node. The zero value is ready, and it is safe for concurrent use.
type Usage struct {
	// Sent counts the bytes that sockets have taken without a copy.
	Sent atomic.Uint64
	// Mapped is the size of the pages that the pools hold.
	Mapped atomic.Int64

	obstacle atomic.Pointer[error]
}

// Copied records why bytes had to be copied.
func (u *Usage) Copied(cause error) { u.obstacle.Store(&cause) }

// Obstacle returns the latest cause that was passed to Copied, or nil if bytes have been spliced since.
func (u *Usage) Obstacle() error {
	if cause := u.obstacle.Load(); cause != nil {
		return *cause
	}
	return nil
}
