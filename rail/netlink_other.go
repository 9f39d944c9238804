//go:build !linux

package rail

import (
	"context"
	"fmt"
	"net"
	"time"
)

// linkPollInterval bounds how late a NIC's change is noticed, unless heartbeats notice it first.
const linkPollInterval = 2 * time.Second

// hostLinks is the default LinkSource without netlink. It polls the NICs, and reports those that have changed.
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
			addresses, _ := nic.Addrs() // a NIC that was just removed has none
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
