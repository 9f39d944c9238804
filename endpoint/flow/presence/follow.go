package presence

import (
	"cmp"
	"slices"
	"time"
)

// A node forgets an absence once it has not looked for Limits.Outage. While a sender waits for one dead peer, the others would be
// forgotten, and hold it up again. So the node follows a peer that has held up a sender: it keeps looking, just often enough.

const (
	// followFor is how long a peer is followed after the last search for it.
	followFor = time.Hour
	// MaxFollowed bounds the followed addresses, and with them the rate of attempts. Beyond it, the one that was wanted least recently is
	// given up.
	MaxFollowed = 512
)

// following is that part of a record.
type following struct {
	wantedAt time.Duration // when the application last needed the peer; 0 unless it is followed
	polled   bool          // a caller of HeldUp has yet to get Never from NextLook
}

func (f following) followed() bool { return f.wantedAt != 0 }

// HeldUp records that a sender depends on the verdict about an absent peer. If it returns true, the caller must make an attempt at each
// NextLook, and report it to Looked.
func (t *Table) HeldUp(now time.Duration, address string) (poll bool) {
	r := t.byAddress[address]
	if r == nil || r.State == Unknown || r.State == Up {
		return false
	}
	if !r.followed() {
		t.makeSpaceToFollow()
	}
	poll = !r.polled
	r.following = following{wantedAt: now, polled: true}
	if poll {
		t.polled++
	}
	return poll
}

func (t *Table) makeSpaceToFollow() {
	followed := slices.DeleteFunc(slices.Clone(t.all), func(r *record) bool { return !r.followed() })
	if len(followed) >= MaxFollowed {
		slices.MinFunc(followed, func(a, b *record) int { return cmp.Compare(a.wantedAt, b.wantedAt) }).wantedAt = 0
	}
}

// NextLook returns when the next attempt at a followed address is due. After Never, the caller must not ask again.
func (t *Table) NextLook(now time.Duration, address string) time.Duration {
	r := t.byAddress[address]
	if r.followed() && now < r.wantedAt+followFor {
		return r.checkedAt + t.limits.Outage/2
	}
	r.following = following{}
	t.polled--
	return Never
}

// Looked records such an attempt. It opens no session, so an answer alone ends the absence.
func (t *Table) Looked(now time.Duration, address string, a Attempt) {
	switch r := t.byAddress[address]; {
	case !r.followed(): // the peer may have connected meanwhile
	case a.Outcome != Answered:
		r.Attempted(t.limits, now, a)
	default:
		r.Peer = Peer{checkedAt: now, process: r.process}
		r.wantedAt = 0
	}
}
