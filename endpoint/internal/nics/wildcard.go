package nics

import (
	"context"
	"fmt"
	"slices"

	"railyard/rail"
	"railyard/rail/nic"
	"railyard/rail/paths"
)

// maxAdopted bounds the addresses that become devices because peers connect to them.
const maxAdopted = 16

// catchAll is a true wildcard listener. It takes the connections to addresses that are no device, of which a host may have thousands.
type catchAll struct {
	rail.Listener
	t       *Tracker
	binding rail.Binding // the wildcard, with the listener's port
}

// openCatchAll opens the listener if the configuration has a wildcard. It returns a warning if that fails, since the devices may
// still be able to listen.
func (t *Tracker) openCatchAll() (warnings []rail.Event) {
	i := slices.IndexFunc(t.cfg.Bindings, rail.Binding.Wildcard)
	if i < 0 || !t.usesKernelRoutes(rail.KindTCP) {
		return nil
	}
	b := t.cfg.Bindings[i]
	l, err := t.cfg.Kinds[b.Kind].Listen(nic.WithSharing(t.ctx, nic.Owner), b)
	if err != nil {
		return []rail.Event{{Kind: rail.DeviceWarning, Local: b.String(),
			Cause: fmt.Errorf("the node answers only at the addresses of its rails: %w", err)}}
	}
	b.Address = l.Addr()
	t.catchAll = &catchAll{l, t, b}
	return nil
}

// Accept closes the connections to excluded addresses.
func (c *catchAll) Accept() (rail.Conn, error) {
	for {
		conn, err := c.Listener.Accept()
		if err != nil || !c.excludes(conn.LocalAddr()) {
			return conn, err
		}
		conn.Kill()
		c.t.cfg.Go(conn.Close)
	}
}

// excludes judges an address that no scan has listed yet by the address alone.
func (c *catchAll) excludes(local string) bool {
	ip := paths.IP(local)
	name := ip.Zone()
	if ip.IsLoopback() {
		name = "lo"
	}
	holders := c.t.Snapshot().selection.holders[ip]
	if len(holders) == 0 {
		return c.binding.Excludes(name, ip.WithZone(""))
	}
	return !slices.ContainsFunc(holders, func(h rail.LocalAddress) bool { return !c.binding.Excludes(h.Card, ip) })
}

// share returns how a device listens beside the catch-all. If the wildcard's port is ephemeral, the devices that it implies take it too.
func (c *catchAll) share(ctx context.Context, w *want) (context.Context, rail.Binding) {
	b, port := w.Binding, paths.PortOf(w.Address)
	switch {
	case c == nil || b.Kind != rail.KindTCP:
	case w.implied && port == 0:
		b.Address = withPort(b.Address, paths.PortOf(c.binding.Address))
		fallthrough
	case port == paths.PortOf(c.binding.Address):
		ctx = nic.WithSharing(ctx, nic.Guest)
	}
	return ctx, b
}

// Adopt is told the local address of each authenticated connection. It makes a device of one that only the catch-all serves, and returns
// once the snapshot shows the address as present. The peer then learns which NIC and role it has, and when the host loses it.
func (t *Tracker) Adopt(local string) {
	s, ip := t.Snapshot(), paths.IP(local)
	i := s.Index(local)
	viaCatchAll := t.catchAll != nil && paths.PortOf(local) == paths.PortOf(t.catchAll.binding.Address) && ip.IsGlobalUnicast()
	if i >= 0 && s.Missing[i] == nil || i < 0 && !viaCatchAll {
		return
	}
	t.mu.Lock()
	if viaCatchAll && !slices.Contains(t.adopted, ip) {
		if len(t.adopted) >= maxAdopted {
			t.mu.Unlock()
			return
		}
		t.adopted = append(t.adopted, ip)
	}
	scanned := make(chan struct{})
	t.waiters = append(t.waiters, scanned)
	t.mu.Unlock()
	t.Rescan()
	select {
	case <-scanned:
	case <-t.ctx.Done():
	}
}

// addAdopted wants the adopted addresses, and forgets those that the host no longer has.
func (t *Tracker) addAdopted(s *selection) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all, _ := s.wildcard()
	kept := t.adopted[:0]
	for _, ip := range t.adopted {
		if len(s.holders[ip]) == 0 {
			continue
		}
		kept = append(kept, ip)
		if b := s.settingsFor(all, s.holders[ip][0]); s.find(b) == nil {
			w := s.add(b)
			w.implied, w.spare = true, true
		}
	}
	t.adopted = kept
}
