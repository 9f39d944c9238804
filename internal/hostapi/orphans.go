package hostapi

import "railyard/internal/outbound"

// CancelOrphanedGets cancels the gets into buf that were requested by message, and whose requester has stopped or was restarted. It does
// not block.
//
// manager must be an *endpoint.Manager. Package endpoint sets CancelOrphanedGets, as it does [Of].
var CancelOrphanedGets func(manager outbound.Owner, buf []byte)
