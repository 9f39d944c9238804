package cli

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"

	"github.com/spf13/cobra"

	"railyard/admin"
	"railyard/cmd/railyard/internal/demo"
	"railyard/cmd/railyard/internal/sabotage"
	"railyard/cmd/railyard/internal/script"
	"railyard/rail"
)

// serveHalf is the hidden command that the demo's second process runs.
const serveHalf = "demo-second-process"

func demoCommand(s streams, do works) *cobra.Command {
	cmd := &cobra.Command{Use: "demo", Short: "Run a demonstration", Args: group,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(failoverCommand(s, do), &cobra.Command{
		Use: serveHalf, Hidden: true, Args: nothing,
		RunE: func(cmd *cobra.Command, _ []string) error { return do.demoHalf(cmd.Context(), s.in, s.out) },
	})
	return cmd
}

// failoverFlags are the flags as they were typed.
type failoverFlags struct {
	rails, pairs     int
	transport        string
	ports            []string
	cutter           string
	load             float64
	script, sabotage string
	seed             uint64
	json, page       bool
	listen           string
}

func failoverCommand(s streams, do works) *cobra.Command {
	var f failoverFlags
	cmd := &cobra.Command{
		Use:   "failover",
		Short: "Cut the links between two nodes under load, and verify that nothing is lost",
		Long: "Starts two node processes that exchange numbered messages and checksummed puts over virtual cables.\n" +
			"On a terminal it serves a dashboard where you cut and heal the cables, until Ctrl-C. Without a terminal,\n" +
			"or with --script, a script injects the faults. Exits with 1 if a guarantee was violated.",
		Example: "  railyard demo failover                    # prints the dashboard's address\n" +
			"  railyard demo failover --script default   # every kind of fault\n" +
			"  railyard demo failover --script FILE --json\n" +
			"  railyard demo failover --transport verbs --ports mlx5_0/1=mlx5_1/1,mlx5_2/1=mlx5_3/1 --cutter PROGRAM",
		Args: nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			scripted := cmd.Flags().Changed("script") || f.json || f.sabotage != ""
			if f.page && scripted {
				return usagef("%s: --page cannot be combined with --script, --json or --sabotage", cmd.CommandPath())
			}
			o, err := f.options(s, do.readScript)
			if err != nil {
				return fmt.Errorf("%s: %w", cmd.CommandPath(), err)
			}
			if f.page || !scripted && width(s.out) > 0 {
				o.Page, o.Browse = f.listen, do.browse
			}
			_, err = do.failover(cmd.Context(), o)
			if cmd.Context().Err() != nil && o.Page == "" {
				return errInterrupted
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.script, "script", "default", "`FILE` with the faults to inject; the built-in script takes about 30 s")
	flags.BoolVar(&f.page, "page", false, "serve the interactive dashboard even without a terminal")
	flags.StringVar(&f.listen, "listen", "127.0.0.1:0", "loopback `ADDRESS` of the dashboard; port 0 picks a free port")
	flags.BoolVar(&f.json, "json", false, "print one JSON object per cut, then a summary object")
	flags.StringVar(&f.sabotage, "sabotage", "",
		"corrupt the traffic to show that the checker notices: drop, double, reorder or late-write")
	flags.IntVar(&f.rails, "rails", 3, "number of rails; with --transport verbs, --ports sets it")
	flags.StringVar(&f.transport, "transport", rail.KindTCP,
		"tcp, verbs, or mixed (verbs for --ports, tcp for the remaining rails)")
	flags.StringSliceVar(&f.ports, "ports", nil,
		"connected `PAIRS` of local RDMA ports, as DEVICE/PORT=DEVICE/PORT, one per rail")
	flags.StringVar(&f.cutter, "cutter", "",
		"`PROGRAM` that cuts and heals RDMA links; called with arguments such as 'cut 0 blackhole' and 'heal 0'")
	flags.Float64Var(&f.load, "load", 1, "fraction of the normal load, for slow hosts (above 0, at most 1)")
	flags.IntVar(&f.pairs, "pairs", 8, "number of actor pairs that exchange messages")
	flags.Uint64Var(&f.seed, "seed", 0, "random seed of the load; 0 picks one")
	return cmd
}

// options checks the flags.
func (f *failoverFlags) options(s streams, read func(path string) (string, error)) (demo.Options, error) {
	o := demo.Options{
		Rails: f.rails, Pairs: f.pairs, Seed: f.seed, JSON: f.json, Err: s.err, Load: f.load,
		Second: []string{"demo", serveHalf},
		Screen: demo.Screen{Out: s.out, Width: func() int { return width(s.out) }},
	}
	if err := f.carriers(&o); err != nil {
		return o, err
	}
	if !(f.load > 0 && f.load <= 1) {
		return o, usagef("--load %v: must be above 0 and at most 1", f.load)
	}
	if o.Rails < demo.MinRails || o.Rails > demo.MaxRails {
		return o, usagef("--rails %d: a failover needs %d to %d rails", o.Rails, demo.MinRails, demo.MaxRails)
	}
	if o.Pairs < demo.MinPairs || o.Pairs > demo.MaxPairs {
		return o, usagef("--pairs %d: must be %d to %d", o.Pairs, demo.MinPairs, demo.MaxPairs)
	}
	err := admin.Validate(f.listen, "")
	if err != nil {
		return o, usagef("--listen: %w", err)
	}
	if o.Sabotage, err = sabotage.Parse(f.sabotage); err != nil {
		return o, usagef("--sabotage: %w", err)
	}
	text := script.Default(o.Rails)
	if f.script != "default" {
		if text, err = read(f.script); err != nil {
			return o, usagef("--script: %w", err)
		}
	}
	if o.Steps, err = script.Parse(text, o.Rails); err != nil {
		return o, usagef("--script %s: %w", f.script, err)
	}
	for o.Seed == 0 {
		o.Seed = rand.Uint64() >> 16 // short enough to be typed again
	}
	return o, nil
}

// carriers checks what carries the rails.
func (f *failoverFlags) carriers(o *demo.Options) (err error) {
	switch f.transport {
	case rail.KindTCP:
		if len(f.ports) > 0 || f.cutter != "" {
			return usagef("--ports and --cutter require --transport verbs or mixed")
		}
		return nil
	case rail.KindVerbs, "mixed":
	default:
		return usagef("--transport %q: must be tcp, verbs or mixed", f.transport)
	}
	if len(f.ports) == 0 || f.cutter == "" {
		return usagef("--transport %s requires --ports and --cutter",
			f.transport)
	}
	if o.Ports.Pairs, err = demo.ParsePorts(f.ports); err != nil {
		return usagef("--ports: %w", err)
	}
	o.Ports.Cutter = f.cutter
	if f.transport == rail.KindVerbs {
		o.Rails = len(f.ports)
	} else if o.Rails <= len(f.ports) {
		return usagef("--rails %d: with --transport mixed it must exceed the number of --ports pairs", o.Rails)
	}
	if f.sabotage != "" {
		return usagef("--sabotage works only over TCP, not with --transport %s", f.transport)
	}
	return nil
}

// maxScript bounds a script in bytes.
const maxScript = 1 << 20

func readScript(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("cannot be opened: %w", err)
	}
	defer file.Close()
	b, err := io.ReadAll(io.LimitReader(file, maxScript+1))
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", err)
	}
	if len(b) > maxScript {
		return "", fmt.Errorf("%s exceeds the script size limit of %d bytes", path, maxScript)
	}
	return string(b), nil
}
