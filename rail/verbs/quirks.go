//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"railyard/internal/base/cause"
)

// softRoCEVendor is the vendor ID of Linux's rxe driver.
const softRoCEVendor = 0xffffff

const processMaps = "/proc/self/maps"

// quirks lists where a driver, or a release of its provider in rdma-core, matters to a guarantee. No query reports them; they come from
// the source. docs/internals/rdma.md has the table of the library's bugs.
//
// Two of those are avoided on every device, by Queue.create:
//   - With MLX5_CQE_SIZE=128, mlx5 copies a short read out of its completion from the wrong offset (45184d2c8). The NIC delivers reads
//     that way only on a queue pair that signals all requests by itself, so each request asks for its completion instead.
//   - bnxt_re reads the attributes of a new queue pair as if they were the larger, extended ones (0cbb657e1), so they are padded.
type quirks struct {
	// software is set for Soft-RoCE. Destroying a queue pair needs no firmware and waits for its tasks, so it is always a barrier. Freeing
	// a window is none, because the responder holds only the registration while it copies a packet (check_rkey in rxe_resp.c).
	software bool
	// hidesDeregErrors and hidesWindowErrors mean that ibv_dereg_mr and ibv_dealloc_mw return 0 even if their command fails
	// (hns_roce_mr_free, hns_roce_mw_free, mlx4_ib_dealloc_mw, irdma_dealloc_mw).
	hidesDeregErrors, hidesWindowErrors bool
	// pollBlocksPosts means that polling an error runs a command, during which posts spin (hns_roce_flush_cqe in rdma-core).
	pollBlocksPosts bool
	// eventsRacePolls means that ibv_get_async_event may change a completion queue's lists without its lock (3d65bd672). Keeping the
	// two calls apart costs next to nothing, so it is done for every release.
	eventsRacePolls bool
	// noWindows and noInline switch off memory windows and inline sends, because of one of libraryBugs.
	noWindows, noInline bool
}

// feature is what has to be switched off to avoid a bug, in the words of the log.
type feature string

const (
	featureWindows feature = "memory windows"
	featureInline  feature = "inline sends"
	featureRails   feature = "verbs rails"
)

// libraryBug is a bug of a provider that corrupts memory or data, unless a feature is switched off.
type libraryBug struct {
	provider string
	// The major releases from first up to, but not including, fixed have the bug. backports has the minor release that fixes each.
	first, fixed int
	backports    map[int]int
	feature      feature
	fault, cost  string
}

var libraryBugs = []libraryBug{
	{ // efad77085
		provider: "mlx5", fixed: 41,
		backports: map[int]int{28: 8, 29: 7, 30: 7, 31: 8, 32: 7, 33: 7, 34: 6, 35: 5, 36: 5, 37: 4, 38: 3, 39: 2, 40: 1},
		feature:   featureWindows, fault: "binding one can corrupt the heap",
		cost: "pooled buffers are copied, and regions are pinned once for each peer",
	},
	{ // 9558f227b
		provider: "bnxt_re", first: 47, fixed: 57,
		backports: map[int]int{47: 6, 48: 5, 49: 5, 50: 4, 51: 4, 52: 3, 53: 3, 54: 2, 55: 1, 56: 1},
		feature:   featureInline, fault: "their data can be corrupted", cost: "small messages take one more PCIe read",
	},
	{ // 61e41d061
		provider: "bnxt_re", first: 37, fixed: 39, backports: map[int]int{37: 2, 38: 1},
		feature: featureInline, fault: "they get too little room in the send queue", cost: "small messages take one more PCIe read",
	},
	{ // 65197a494
		provider: "bnxt_re", first: 51, fixed: 52, backports: map[int]int{51: 1},
		feature: featureRails, fault: "any send can overwrite the receive queue", cost: "the device is not used",
	},
}

// isIn reports whether a release has the bug. An unknown release is assumed to, unless the device would then be unusable: that would
// shut out every vendor's own package for the sake of one upstream release.
func (b libraryBug) isIn(r release) bool {
	if !r.known() {
		return b.feature != featureRails
	}
	minor, backported := b.backports[r.major]
	return b.first <= r.major && r.major < b.fixed && (!backported || r.minor < minor)
}

// bugsIn returns the bugs of a provider's release, at most one for each feature. If one switches off the device, it is the only one.
func bugsIn(provider string, r release) (bugs []libraryBug) {
	for _, b := range libraryBugs {
		switch {
		case b.provider != provider || !b.isIn(r) || switchOff(bugs, b.feature):
		case b.feature == featureRails:
			return []libraryBug{b}
		default:
			bugs = append(bugs, b)
		}
	}
	return bugs
}

func switchOff(bugs []libraryBug, f feature) bool {
	return slices.ContainsFunc(bugs, func(b libraryBug) bool { return b.feature == f })
}

// driverOf returns the kernel driver of a device's PCI function. A software device has none.
func driverOf(device string) string {
	link, _ := os.Readlink(filepath.Join(sysfs, device, "device", "driver"))
	return filepath.Base(link)
}

// providerOf returns the provider that serves a driver's devices, or "" if its history has not been examined.
func providerOf(driver string) string {
	switch driver {
	case "mlx5_core", "mlx5_core.sf":
		return "mlx5"
	case "bnxt_en":
		return "bnxt_re"
	case "ice", "idpf":
		return "irdma"
	}
	return ""
}

// quirksOf returns the quirks of a device that the library has listed.
func quirksOf(device string, vendor uint32) quirks {
	driver := driverOf(device)
	provider := providerOf(driver)
	bugs := bugsIn(provider, loadedRelease(read(processMaps), provider))
	return quirks{
		software:          vendor == softRoCEVendor,
		hidesDeregErrors:  driver == "hns3",
		hidesWindowErrors: driver == "hns3" || driver == "mlx4_core" || provider == "irdma",
		pollBlocksPosts:   driver == "hns3",
		eventsRacePolls:   provider == "bnxt_re",
		noWindows:         switchOff(bugs, featureWindows),
		noInline:          switchOff(bugs, featureInline),
	}
}

// checkProvider returns an error if a device that the library has listed cannot be used safely at all. It wraps ErrNoProvider.
func checkProvider(device string) error {
	provider := providerOf(driverOf(device))
	r := loadedRelease(read(processMaps), provider)
	if bugs := bugsIn(provider, r); switchOff(bugs, featureRails) {
		return cause.New(fmt.Sprintf("verbs: %s with %s: %s", device, r, bugs[0].describe(r)), ErrNoProvider)
	}
	return nil
}

// checkFirmware runs a command whose failure every driver reports. After a call that hides its own, it detects firmware that has
// stopped responding. It cannot detect that only the earlier command was rejected.
func (c *Card) checkFirmware() error {
	m, err := c.registerBuffer(make([]byte, 1))
	if err != nil {
		return fmt.Errorf("verbs: the firmware may not have freed a key: %w", err)
	}
	if err = m.deregister(); err == nil {
		m.unpin()
	}
	return err
}
