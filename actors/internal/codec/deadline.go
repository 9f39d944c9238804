package codec

import (
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/encoding/protowire"

	"railyard/internal/base/peerclock"
)

// A call's deadline is a header. In memory it is a time on this node's clock, in Unix nanoseconds. On the wire it is the nanoseconds that
// remain, because the clocks of two nodes may differ. An entry with the same key and a plus sign precedes that: the sender's clock when it
// wrote both, from which the receiver learns how long the message has waited since.
const (
	deadlineHeader = "railyard-deadline"
	timeoutHeader  = "railyard-timeout"
)

// maxTimeout keeps a deadline within the range of Unix nanoseconds.
const maxTimeout = 100 * 365 * 24 * time.Hour

// Deadline returns the deadline in a message's headers, which may be nil.
func Deadline(headers actor.ReadonlyMessageHeader) (time.Time, bool) {
	if headers == nil || headers.Get(deadlineHeader) == "" {
		return time.Time{}, false
	}
	nanos, err := strconv.ParseInt(headers.Get(deadlineHeader), 10, 64)
	if err != nil {
		return time.Time{}, false
	}
	return time.Unix(0, nanos), true
}

// SetDeadline adds a deadline to the headers of a local message.
func SetDeadline(headers map[string]string, deadline time.Time) {
	setTimeout(headers, time.Until(deadline))
}

func setTimeout(headers map[string]string, timeout time.Duration) {
	headers[deadlineHeader] = strconv.FormatInt(time.Now().Add(min(max(timeout, -maxTimeout), maxTimeout)).UnixNano(), 10)
}

// AppendDeadline appends a deadline to encoded headers. It replaces one that they have.
func AppendDeadline(b []byte, deadline time.Time) []byte {
	var digits [21]byte
	stamp := strconv.AppendInt(append(digits[:0], '+'), int64(peerclock.Now()), 10)
	b = protowire.AppendBytes(protowire.AppendString(b, timeoutHeader), stamp)
	return protowire.AppendBytes(protowire.AppendString(b, timeoutHeader), strconv.AppendInt(digits[:0], int64(time.Until(deadline)), 10))
}
