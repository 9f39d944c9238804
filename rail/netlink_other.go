//go:build !linux

package rail

import (
	"context"
	"fmt"
	"net"
	"time"
)

// This file: the LinkSource of a host without netlink, which has to look.

// linkLook is how often it looks: so late a card's loss is noticed at most, where no rail has noticed it before.
const linkLook = 2 * time.Second

// hostLinks looks at the cards every two seconds, and reports those that have changed.
func hostLinks(ctx context.Context, report func(LinkState)) error {
	known := make(map[string]string)
	look := time.NewTicker(linkLook)
	defer look.Stop()
	for {
		cards, err := net.Interfaces()
		if err != nil {
			return fmt.Errorf("rail: listing NICs: %w", err)
		}
		seen := make(map[string]bool, len(cards))
		for _, card := range cards {
			seen[card.Name] = true
			addresses, _ := card.Addrs() // a card that has just gone has none
			if now := fmt.Sprint(card.Flags, addresses); known[card.Name] != now {
				known[card.Name] = now
				report(LinkState{Device: card.Name, Up: card.Flags&net.FlagUp != 0 && card.Flags&net.FlagRunning != 0})
			}
		}
		for name := range known {
			if !seen[name] {
				delete(known, name)
				report(LinkState{Device: name, Gone: true})
			}
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return nil
		}
	}
}
