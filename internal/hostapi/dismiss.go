package hostapi

import (
	"time"

	"railyard/internal/outbound"
)

// Dismiss ends the session with the node at address, and gives up the messages that wait for one. A peer that still responds first gets up
// to wait for the open requests in both directions. Dismiss does not block.
//
// manager must be the *endpoint.Manager of a [Governor]. Package endpoint sets Dismiss, as it does [Of].
var Dismiss func(manager outbound.Owner, address string, wait time.Duration)
