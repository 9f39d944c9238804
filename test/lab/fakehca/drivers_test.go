//go:build fakehca

package fakehca

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

// drivenBy makes sysfs name a kernel driver for the device until the test ends.
func (d device) drivenBy(t *testing.T, driver string) {
	dir := filepath.Join("/sys/class/infiniband", d.name(), "device")
	require.NoError(t, os.Mkdir(dir, 0o755))
	require.NoError(t, os.Symlink("../../bus/pci/drivers/"+driver, filepath.Join(dir, "driver")))
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
}

// The driver reports that ibv_destroy_qp has succeeded in each of these cases, and in the last also that the queue pair has stopped.
func TestWritesWaitUntilTheQueuePairHasStopped(t *testing.T) {
	for name, c := range map[string]struct {
		setting string
		value   int64
		removed bool // the failure ends with the device's removal, instead of its recovery
	}{
		"commands time out":         {"firmware_errno", int64(syscall.ETIMEDOUT), false},
		"commands fail with EIO":    {"firmware_errno", int64(syscall.EIO), false},
		"commands fail until reset": {"firmware_errno", int64(syscall.ETIMEDOUT), true},
		"commands are skipped":      {"internal_error", 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			p := withStandby(t)
			region := p.b.register(t, make([]byte, 64*kib), readWrite)
			p.awaitWrites(region.Key(), make([]byte, 64*kib), 1)
			resume, repair := device(1).set(t, "nic_hung", 1), device(1).set(t, c.setting, c.value)
			attempts := device(1).since("modify_qp.calls")
			op := p.StartPut(region.Key(), 0, filled(64*kib, 1))
			p.awaitFailover()
			eventually(t, "the transport has tried repeatedly", func() bool { return attempts() > 4 || op.Finished() })
			require.False(t, op.Finished(), "the put completed although nothing has stopped its write")

			if c.removed {
				device(1).set(t, "removed", 1)
			} else {
				repair()
			}
			require.NoError(t, op.Wait(deadline(t)))
			clear(region.Bytes())
			resume()
			require.Zero(t, bytes.Count(region.Bytes(), []byte{1}))
		})
	}
}

func TestFailureThatTheDriverHidesIsReported(t *testing.T) {
	for _, driver := range []string{"hns3", "mlx4_core", "idpf"} {
		t.Run(driver, func(t *testing.T) {
			device(1).drivenBy(t, driver)
			device(1).set(t, "hides_errors", 1)
			p := connect(t, steady, 1)
			expose := func() (end func() error) {
				if driver == "hns3" {
					region := p.b.register(t, make([]byte, 64*kib), readWrite)
					p.awaitWrites(region.Key(), make([]byte, 64*kib), 1)
					return region.Revoke
				}
				buf, key := lease(t, p.b.newPool(t, mib), 64*kib)
				p.awaitWrites(key, make([]byte, 64*kib), 1)
				return buf.Release
			}
			require.NoError(t, expose()())
			require.Zero(t, p.restarts())
			end := expose()
			device(1).set(t, "firmware_errno", int64(syscall.ETIMEDOUT))
			require.ErrorIs(t, end(), rma.ErrStillMapped)
		})
	}
}

// A rail fails under load while the firmware hangs, on devices that run a command when a failed queue pair is used.
func TestPostsAndPollsThatWaitStallOnlyTheirOwnRail(t *testing.T) {
	for _, d := range []device{0, 1} {
		for name, fail := range map[string]func(t *testing.T){
			"cable": func(t *testing.T) { // the HCA reports the failure, and polling that waits
				d.set(t, "firmware_hung", 1)
				d.set(t, "unplugged", 1)
			},
			"peer": func(t *testing.T) { // the transport stops the queue pair, and posting meanwhile waits
				d.set(t, "firmware_hung", 1)
				(1 - d).set(t, "removed", 1)
			},
		} {
			t.Run(d.name()+" "+name, func(t *testing.T) {
				d.drivenBy(t, "hns3")
				d.set(t, "flush_commands", 1)
				p := connectRails(t, actors.Config{Health: rail.HealthConfig{Floor: 500 * time.Millisecond}},
					[]rail.Binding{device(0).rail(), rail.TCP("127.0.0.1:0", rail.WithRole(rail.Standby))},
					[]rail.Binding{device(1).rail(), rail.TCP("127.0.0.1:0", rail.WithRole(rail.Standby))})
				loads := []*load{p.numberedMessages(), startLoad(t, func() error { return p.b.ping(p.a) })}
				awaitProgress(t, loads...)
				restarts := p.restarts()
				fail(t)
				eventually(t, "the rail has failed", func() bool { return p.restarts() > restarts })
				awaitProgress(t, loads...)
			})
		}
	}
}

// Stopping the queue pair works, but any post after that would hang.
func TestFailoverPostsNothingToAStoppedQueuePair(t *testing.T) {
	p := withStandby(t)
	messages, transfers := p.numberedMessages(), p.checkedTransfers()
	awaitProgress(t, messages, transfers)
	device(1).set(t, "flush_commands", 1)
	device(1).set(t, "flush.delay_us", forever)
	restarts, destroyed := p.restarts(), device(1).since("destroy_qp.calls")
	device(0).set(t, "removed", 1)
	eventually(t, "the rail has failed", func() bool { return p.restarts() > restarts })
	awaitProgress(t, messages, transfers)
	eventually(t, "the queue pair is destroyed", func() bool { return destroyed() > 0 })
}

func TestShutdownKeepsItsContextBesideAHungDevice(t *testing.T) {
	for _, registered := range []bool{false, true} {
		t.Run(map[bool]string{false: "idle", true: "with a region"}[registered], func(t *testing.T) {
			p := connect(t, steady, 2)
			regions := []*rma.Region{p.b.register(t, make([]byte, 4*mib), readWrite)}
			for range 40 {
				regions = append(regions, p.b.register(t, make([]byte, kib), readWrite))
			}
			if registered {
				p.awaitWrites(regions[0].Key(), make([]byte, 4*mib), 1)
			}
			device(1).set(t, "firmware_hung", 1)
			result := make(chan error, 1)
			go func() { result <- p.b.Shutdown(timeout(t, 100*time.Millisecond)) }()
			eventually(t, "Shutdown has returned", func() bool { return len(result) > 0 })
			err := <-result
			t.Log(err)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			if registered {
				require.ErrorIs(t, err, rma.ErrStillMapped)
				require.ErrorContains(t, err, "4194304 bytes on fake1/1")
			} else {
				require.NotErrorIs(t, err, rma.ErrStillMapped)
				require.ErrorContains(t, err, "fake1/1")
			}
			for _, r := range regions {
				require.True(t, r.Revoked())
			}
		})
	}
}
