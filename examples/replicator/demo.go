package main

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"railyard/examples/replicator/internal/demo"
	"railyard/examples/replicator/internal/node"
)

func demoCommand() *cobra.Command {
	size := node.Bytes(64 << 20)
	var cfg demo.Config
	c := &cobra.Command{
		Use: "demo", Short: "Inject failures into three local nodes under a self-checking load", Args: cobra.NoArgs,
		Long: "Starts a new volume on three local nodes with two networks, and a client that writes, reads and verifies.\n" +
			"It then cuts a network, suspends a replica, kills a replica and kills the primary, and reports the client's\n" +
			"longest pause each time. It does not need root.\n" +
			"Exits with 0 if every acknowledged write was read back and the three images are identical.",
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if cfg.Program, err = os.Executable(); err != nil {
				return fmt.Errorf("locating this executable: %w", err)
			}
			cfg.Size, cfg.Out = int64(size), c.OutOrStdout()
			return demo.Run(c.Context(), cfg)
		},
	}
	f := c.Flags()
	f.Var(&size, "size", "size of the volume")
	f.StringVar(&cfg.Dir, "data", "", "keep the nodes' data in this directory (default: a temporary one)")
	f.IntVar(&cfg.Kills, "kills", 0, "number of additional node kills")
	f.DurationVar(&cfg.Scene, "scene", 3*time.Second, "duration of each failure")
	return c
}
