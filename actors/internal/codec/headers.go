package codec

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/encoding/protowire"

	"railyard/internal/base/peerclock"
)

// AppendHeaders writes headers behind b, sorted by key: each is a key and a value, with their
// lengths before them.
func AppendHeaders(b []byte, headers actor.ReadonlyMessageHeader) []byte {
	keys := headers.Keys()
	slices.Sort(keys)
	for _, k := range keys {
		if k == deadlineHeader {
			if deadline, ok := Deadline(headers); ok {
				b = AppendDeadline(b, deadline)
				continue
			}
		}
		b = protowire.AppendString(b, k)
		b = protowire.AppendString(b, headers.Get(k))
	}
	return b
}

// ParseHeaders reads what AppendHeaders wrote, and returns nil if there are none. waited returns how long ago the sender's clock had a
// given reading.
func ParseHeaders(b []byte, waited func(sent peerclock.Time) time.Duration) (map[string]string, error) {
	if len(b) == 0 {
		return nil, nil
	}
	headers := make(map[string]string)
	var delay time.Duration
	for len(b) > 0 {
		k, n := protowire.ConsumeBytes(b)
		if n < 0 {
			return nil, fmt.Errorf("%w: truncated key", ErrBadHeaders)
		}
		v, m := protowire.ConsumeBytes(b[n:])
		if m < 0 {
			return nil, fmt.Errorf("%w: truncated value of %q", ErrBadHeaders, k)
		}
		b = b[n+m:]
		if string(k) != timeoutHeader {
			headers[string(k)] = string(v)
			continue
		}
		timeout, err := strconv.ParseInt(string(v), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%w: %s is not a number", ErrBadHeaders, k)
		}
		if v[0] == '+' {
			delay = min(waited(peerclock.Time(timeout)), maxTimeout)
		} else {
			setTimeout(headers, max(time.Duration(timeout), -maxTimeout)-delay)
			delay = 0
		}
	}
	return headers, nil
}

// passedHeader marks a request that an actor or a router on its caller's node has passed on. Its value is empty.
const passedHeader = "railyard-passed"

// AppendPassed adds that mark to encoded headers.
func AppendPassed(b []byte) []byte {
	return protowire.AppendString(protowire.AppendString(b, passedHeader), "")
}

// TakePassed removes the mark from a result of ParseHeaders, and reports whether that had it.
func TakePassed(headers map[string]string) (rest map[string]string, passed bool) {
	if _, passed = headers[passedHeader]; !passed {
		return headers, false
	}
	delete(headers, passedHeader)
	if len(headers) == 0 {
		return nil, true
	}
	return headers, true
}
