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
const linkPollInterval = 2 * time.Second

// hostLinks looks at the cards every two seconds, and reports those that have changed.
func hostLinks(ctx context.Context, report func(LinkState)) error {
	known := make(map[string]string)
	ticker := time.NewTicker(linkPollInterval)
	defer ticker.Stop()
	for {
		nics, err := net.Interfaces()
		if err != nil {
			return fmt.Errorf("rail: listing NICs: %w", err)
		}
		seen := make(map[string]bool, len(nics))
		for _, nic := range nics {
			seen[nic.Name] = true
			addresses, _ := nic.Addrs() // a card that has just gone has none
			if now := fmt.Sprint(nic.Flags, addresses); known[nic.Name] != now {
				known[nic.Name] = now
				report(LinkState{Device: nic.Name, Up: nic.Flags&net.FlagUp != 0 && nic.Flags&net.FlagRunning != 0})
			}
		}
		for name := range known {
			if !seen[name] {
				delete(known, name)
				report(LinkState{Device: name, Gone: true})
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}
