package endpoint

import (
	"fmt"
	"unicode/utf8"

	"railyard/internal/feature"
	"railyard/wire"
)

// Protocol returns the wire version and the names of the features that were agreed with the peer. They are fixed for the life of the
// endpoint. The version is 0 before the first handshake.
func (e *Endpoint) Protocol() (version uint32, features []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.s.Protocol()
	return p.Version, p.Features.Names()
}

// checkHandshake validates what handshakes carry, and derives the node's offer.
func (c *Config) checkHandshake() error {
	for _, text := range [][2]string{{"Name", c.Name}, {"Advertise", c.Advertise}} {
		if !utf8.ValidString(text[1]) || len(text[1]) > wire.MaxName {
			return fmt.Errorf("%w: %s is %.64q: want valid UTF-8 of at most %d bytes", ErrConfig, text[0], text[1], wire.MaxName)
		}
	}
	if len(c.AcceptSecret) > 0 && len(c.Secret) == 0 {
		return fmt.Errorf("%w: AcceptSecret is set and Secret is empty: set Secret to the key that this node dials with", ErrConfig)
	}
	features, err := feature.Without(c.DisableFeatures)
	if err != nil {
		return fmt.Errorf("%w: DisableFeatures: %w", ErrConfig, err)
	}
	if !c.Marks {
		features &^= feature.TargetCredit
	}
	c.offer = feature.Protocol{Version: wire.Version, Features: features}
	return nil
}
