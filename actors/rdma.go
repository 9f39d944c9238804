package actors

import (
	"slices"

	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/snapshot"
)

// RDMAConfig holds the settings that all verbs rails of a node share.
type RDMAConfig struct {
	// Discover adds a verbs rail for every RDMA port that is usable at Start and not named in Rails. Ports that are skipped are logged.
	Discover bool
	// Fabric holds the network settings of the discovered rails.
	Fabric rail.Fabric
	// MaxPinned bounds the bytes of application memory that are registered with RDMA devices, counting every registration. Memory that
	// does not fit is copied. Each connection pins 3.5 MiB more. 0: no limit but RLIMIT_MEMLOCK.
	MaxPinned uint64
	// PrivateDomains registers memory once per connection instead of once per port, and uses no memory windows.
	PrivateDomains bool
}

func (c RDMAConfig) kind() *verbs.Kind {
	return verbs.New(verbs.Config{MaxPinnedTotal: c.MaxPinned, PrivateDomains: c.PrivateDomains})
}

func (c *Config) checkDiscovery() error {
	switch err := rail.Verbs("any", 1, rail.WithFabric(c.RDMA.Fabric)).Validate(); {
	case err != nil:
		return refused("RDMA.Fabric", "invalid", err.Error())
	case c.RDMA.Discover:
		return c.checkEncryptable("what RDMA.Discover finds", c.RDMA.kind())
	case c.RDMA.Fabric != rail.Fabric{}:
		return refused("RDMA.Fabric", "set", "it applies to discovered rails only: set Discover, or use rail.WithFabric")
	}
	return nil
}

// bindings returns the configured rails and the discovered RDMA ports.
func (n *Node) bindings() []rail.Binding {
	if !n.cfg.RDMA.Discover {
		return n.cfg.Rails
	}
	found, skipped := verbs.Discover(rail.WithFabric(n.cfg.RDMA.Fabric))
	if skipped != nil {
		n.log.Warn("RDMA discovery skipped ports", zap.Int("usable", len(found)), zap.Error(skipped))
	}
	return withDiscovered(n.cfg.Rails, found)
}

// logRDMALibrary logs the version of rdma-core if there is a verbs rail, and warns if a feature is switched off because of it.
func (n *Node) logRDMALibrary(bindings []rail.Binding) {
	switch text, limited := verbs.DescribeLibrary(bindings); {
	case limited:
		n.log.Warn("RDMA is limited to avoid bugs of its library", zap.String("library", text))
	case text != "":
		n.log.Info("RDMA library loaded", zap.String("library", text))
	}
}

func withDiscovered(named, found []rail.Binding) []rail.Binding {
	all := slices.Clone(named)
	if len(named) == 0 && len(found) > 0 {
		all = append(all, rail.TCP(":0")) // every usable NIC, which is what no rails at all mean
	}
	for _, b := range found {
		if !slices.ContainsFunc(named, func(n rail.Binding) bool { return n.Device == b.Device && n.Port == b.Port }) {
			all = append(all, b)
		}
	}
	return all
}

func (n *Node) rdmaSnapshot(fallbackBytes uint64) snapshot.RDMA {
	s := n.manager().Kind(rail.KindVerbs).(*verbs.Kind).Stats()
	return snapshot.RDMA{Registrations: s.Registrations, PinnedBytes: s.PinnedBytes, RegistrationFailures: s.RegistrationFailures,
		ZeroCopyBytes: s.ZeroCopyBytes, CopiedBytes: s.CopiedBytes, FallbackBytes: fallbackBytes,
		Copied: snapshot.CopyReasons(s.Copied), KeysRefused: snapshot.CopyReasons(s.KeysRefused)}
}
