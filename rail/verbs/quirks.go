//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"fmt"
	"os"
	"path/filepath"
)

// softRoCEVendor is the vendor ID of Linux's rxe driver.
const softRoCEVendor = 0xffffff

// quirks lists where a driver differs from mlx5 in a way that matters to a guarantee. No query reports them; they come from the source.
type quirks struct {
	// software is set for Soft-RoCE. Destroying a queue pair needs no firmware and waits for its tasks, so it is always a barrier. Freeing
	// a window is none, because the responder holds only the registration while it copies a packet (check_rkey in rxe_resp.c).
	software bool
	// hidesDeregErrors and hidesWindowErrors mean that ibv_dereg_mr and ibv_dealloc_mw return 0 even if their command fails
	// (hns_roce_mr_free, hns_roce_mw_free, mlx4_ib_dealloc_mw). irdma_dealloc_mw does too, but irdma announces no type 2B windows.
	hidesDeregErrors, hidesWindowErrors bool
	// pollBlocksPosts means that polling an error runs a command, during which posts spin (hns_roce_flush_cqe in rdma-core).
	pollBlocksPosts bool
}

func quirksOf(device string, vendor uint32) quirks {
	link, _ := os.Readlink(filepath.Join(sysfs, device, "device", "driver")) // a software device has none
	driver := filepath.Base(link)
	return quirks{software: vendor == softRoCEVendor, hidesDeregErrors: driver == "hns3", pollBlocksPosts: driver == "hns3",
		hidesWindowErrors: driver == "hns3" || driver == "mlx4_core"}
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
