package main

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"railyard/examples/replicator/internal/demo"
	"railyard/examples/replicator/internal/node"
)

func trialCommand() *cobra.Command {
	size := node.Bytes(256 << 20)
	var cfg demo.Config
	var count int
	c := &cobra.Command{
		Use: "trial NAME", Short: "Test a volume with fio and QEMU's tools", Args: cobra.ExactArgs(1),
		Long: `Starts three nodes on this host, and runs one trial. It needs fio, qemu-utils and qemu-system-common.

pauses     the longest write while a replica is stopped or killed, or a network is cut
kills      each node is killed in turn, under a client that reconnects (--count 20)
late       no write of an abandoned connection overwrites newer data (--count 1000)
beside     throughput against QEMU's quorum driver; needs nbdkit, and --data on a tmpfs (--count 5)
speed      each kind of load against QEMU's quorum driver over three servers that sync each write (--count 5)
stalls     the longest write of a client at each kind of failure (--count 3)
upgrade    a rolling upgrade from the program given as --old
rollback   the same, and back to that program
migrate    a virtual machine migrates to another node and back while it writes, without and with --exclusive; then a client
           with 128 writes in flight does; needs qemu-system-x86
replace    each member is replaced by a new node
grow       the volume grows to twice its size
handovers  the pause that a handover adds (--count 10)
failover   the primary ends under a client of another node that does not reconnect
freeze     each node's file system hangs in turn; needs root, loop devices and xfsprogs
large      time and memory of an almost empty volume, such as --size 10T; needs the same

Exits with 0 if the trial passes and the three copies are identical.`,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if cfg.Program, err = os.Executable(); err != nil {
				return fmt.Errorf("locating this executable: %w", err)
			}
			cfg.Size, cfg.Out = int64(size), c.OutOrStdout()
			return demo.Try(c.Context(), demo.Trial(args[0]), count, cfg)
		},
	}
	f := c.Flags()
	f.Var(&size, "size", "size of the volume")
	f.StringVar(&cfg.Dir, "data", "", "keep the nodes' data in this directory (default: a temporary one)")
	f.IntVar(&count, "count", 0, "number of repetitions")
	f.StringVar(&cfg.Old, "old", "", "replicator binary to upgrade from")
	f.DurationVar(&cfg.MaxPause, "max-pause", 250*time.Millisecond, "fail if a handover adds more; 0 means no limit")
	return c
}
