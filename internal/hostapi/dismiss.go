package hostapi

import "railyard/internal/outbound"

// Dismiss ends the session with the node at address, and gives up the messages that wait for one. A peer that still responds first gets up
// to a second, while work is in flight or busy reports true for its endpoint. Dismiss does not block.
//
// manager must be an *endpoint.Manager. Package endpoint sets Dismiss, as it does [Of].
var Dismiss func(manager outbound.Owner, address string, busy func(endpoint outbound.Owner) bool)
