package feature

import "railyard/wire"

// A connection has checksums if both its challenge and its hello have wire.FeatureChecksums. These functions set that bit so that the wish
// of one end is enough.

// OfferChecksums adds to a challenge that the acceptor can use checksums, and whether it wants them.
func OfferChecksums(c *wire.Challenge, wanted bool) {
	c.Features |= wire.FeatureChecksums
	if wanted {
		c.Features |= uint64(checksumsMark)
	}
}

// ChooseChecksums asks for checksums in a hello if the dialer or the acceptor wants them.
func ChooseChecksums(c *wire.Challenge, h *wire.Hello, wanted bool) {
	if wanted || Set(c.GetFeatures()).Has(checksumsMark) {
		h.Features |= wire.FeatureChecksums
	}
}
