package request

import (
	"strings"
	"sync"
)

// GivenUp remembers the requests of this node whose callers have stopped waiting without an answer. No actor can confirm those any more,
// so another node may refuse each of their copies. It is safe for concurrent use.
//
// Ids count up, so those that differ only in their last digit share an entry.
//
// Invariant: recent and older hold at most Remembered entries each. A copy of a request that has been forgotten runs.
type GivenUp struct {
	mu            sync.Mutex
	recent, older map[string]digits
}

// digits is a set of ASCII characters.
type digits [2]uint64

// asyncSuffix follows the digits in the id of an AskAsync.
const asyncSuffix = "z"

// splitID returns the entry of an id, and its place there.
func splitID(id string) (key string, word int, bit uint64) {
	serial := strings.TrimSuffix(id, asyncSuffix)
	if serial == "" {
		return id, 0, 1
	}
	digit := serial[len(serial)-1]
	return serial[:len(serial)-1] + " " + id[len(serial):], int(digit / 64 % 2), 1 << (digit % 64)
}

func (g *GivenUp) add(id string) {
	key, word, bit := splitID(id)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.recent == nil || len(g.recent) >= Remembered {
		g.older, g.recent = g.recent, make(map[string]digits)
	}
	entry := g.recent[key]
	entry[word] |= bit
	g.recent[key] = entry
}

// Has reports whether the request with that id is among them.
func (g *GivenUp) Has(id string) bool {
	key, word, bit := splitID(id)
	g.mu.Lock()
	defer g.mu.Unlock()
	return (g.recent[key][word]|g.older[key][word])&bit != 0
}

// timedOut reports whether a future that is complete has had no answer. Its request is then still open, and no actor of this node has had
// it, which could have answered unseen.
func (r *Request) timedOut() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.ended && !r.shed.shared && r.kept == 0
}
