package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"railyard/admin"
	"railyard/cmd/railyard/internal/logs"
	"railyard/cmd/railyard/internal/perf"
	"railyard/cmd/railyard/internal/units"
	"railyard/rail"
)

// serveSecond is the hidden command that a test's second process runs.
const serveSecond = "second-process"

// perfFlags are the flags as they were typed.
type perfFlags struct {
	rails, window, senders  int
	transport, size, to     string
	local                   []string
	time                    time.Duration
	verify, json, checksums bool
	credentials             credentialFlags
}

func perfCommand(s streams, do works) *cobra.Command {
	var f perfFlags
	names, abouts := perf.Tests()
	var list strings.Builder
	for i, n := range names {
		fmt.Fprintf(&list, "  %-9s %s\n", n, abouts[i])
	}
	cmd := &cobra.Command{
		Use:   "perf TEST",
		Short: "Measure puts, gets and messages between two nodes",
		Long: "Tests:\n" + list.String() + "\nBy default the target is a second process on loopback. " +
			"To measure between two hosts, run\n`railyard perf serve` on one, and a test with --to on the other.",
		Args: oneTest(names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			return f.run(cmd, args[0], s, do)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.rails, "rails", 1, "number of loopback rails (not with --to)")
	flags.StringVar(&f.transport, "transport", "tcp", "transport of loopback rails; only tcp (for RDMA, use --rail and --to)")
	flags.StringVar(&f.size, "size", "", "size of each operation, such as 64KiB (default depends on the test)")
	flags.DurationVar(&f.time, "time", 3*time.Second, "duration of the measurement")
	flags.IntVar(&f.window, "window", 16, "maximum operations in flight per sender; the -lat tests use 1")
	flags.IntVar(&f.senders, "senders", 1, "number of concurrent senders")
	flags.BoolVar(&f.verify, "verify", false, "verify the transferred data")
	flags.BoolVar(&f.checksums, "checksums", false, "enable per-frame checksums")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
	flags.StringVar(&f.to, "to", "", "`ADDRESS` of a `railyard perf serve`; several of its addresses are separated by commas")
	flags.StringArrayVar(&f.local, "rail", nil,
		"local NIC by `ADDRESS` or name, or DEVICE/PORT for RDMA; requires --to;\n"+
			"repeat for each rail (default: every usable NIC)"+fabricHelp)
	f.credentials.add(cmd)
	cmd.AddCommand(perfServeCommand(s, do), perfSecondCommand(s, do), rdmaCheckCommand(s, do))
	return cmd
}

func oneTest(names []string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return usagef("%s: unexpected argument %q; name one test of %s", cmd.CommandPath(), args[1],
				strings.Join(names, ", "))
		}
		return nil
	}
}

// options checks what can be checked without the test.
func (f *perfFlags) options(cmd *cobra.Command, test string, s streams) (perf.Options, error) {
	o := perf.Options{
		Test: test, Rails: f.rails, To: f.to, Local: f.local, Time: f.time, Window: f.window, Senders: f.senders,
		Verify: f.verify, Checksums: f.checksums, Second: append([]string{"perf", serveSecond}, f.credentials.args()...), Err: s.err,
	}
	switch f.transport {
	case "tcp":
	case "verbs", "mixed":
		if f.to == "" {
			return o, usagef("--transport %s: RDMA has no loopback rails; use --rail DEVICE/PORT and --to ADDRESS",
				f.transport)
		}
	default:
		return o, usagef("--transport %q: must be tcp, verbs or mixed", f.transport)
	}
	if f.to != "" && cmd.Flags().Changed("rails") {
		return o, usagef("--rails applies only to loopback; with --to, select local NICs with --rail")
	}
	var err error
	if o.Secret, o.TLS, err = f.credentials.load(); err != nil {
		return o, usageError{err}
	}
	if f.size != "" {
		if o.Size, err = units.Size(f.size); err != nil {
			return o, usagef("--size: %w", err)
		}
	}
	return o, nil
}

func (f *perfFlags) run(cmd *cobra.Command, test string, s streams, do works) error {
	o, err := f.options(cmd, test, s)
	if err != nil {
		return fmt.Errorf("%s: %w", cmd.CommandPath(), err)
	}
	wipe := func() {}
	if columns := width(s.err); columns > 1 && !f.json {
		o.Progress = func(line string) {
			fmt.Fprintf(s.err, "\r\x1b[K%.*s", columns-1, line)
		}
		wipe = func() { fmt.Fprint(s.err, "\r\x1b[K") }
	}
	result, err := do.measure(cmd.Context(), o)
	wipe()
	switch {
	case errors.Is(err, perf.ErrOptions):
		return usageError{fmt.Errorf("%s: %w", cmd.CommandPath(), err)}
	case cmd.Context().Err() != nil:
		return errInterrupted
	case err != nil && !errors.Is(err, perf.ErrFailed):
		return err
	}
	var printed error
	if f.json {
		printed = printJSON(s.out, result)
	} else {
		_, printed = io.WriteString(s.out, result.Text())
	}
	return errors.Join(err, printed)
}

func perfServeCommand(s streams, do works) *cobra.Command {
	var local []string
	var timeline, page string
	var insecure bool
	var log logs.Flags
	var credentials credentialFlags
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Serve as the target of tests from other hosts, until Ctrl-C",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rails, err := perf.Bindings(local)
			if err != nil {
				return usageError{fmt.Errorf("%s --rail: %w", cmd.CommandPath(), err)}
			}
			if timeline != "" && len(rails) == 0 {
				return usagef("%s: --timeline requires --rail", cmd.CommandPath())
			}
			if timeline != "" && slices.ContainsFunc(rails, func(b rail.Binding) bool { return b.Follows() || b.Group() }) {
				return usagef("%s: --timeline needs each --rail as IP:PORT", cmd.CommandPath())
			}
			if page != "" {
				if err := admin.Validate(page, ""); err != nil {
					return usagef("%s --admin: %w", cmd.CommandPath(), err)
				}
			}
			lines, err := log.New(s.err)
			if err != nil {
				return usagef("%s: %w", cmd.CommandPath(), err)
			}
			ready := func(address string) { fmt.Fprintf(s.out, "serving at %s; end with Ctrl-C\n", address) }
			o := perf.ServeOptions{Rails: rails, Timeline: timeline, Admin: page, Log: lines, Ready: ready, Insecure: insecure}
			if o.Secret, o.TLS, err = credentials.load(); err != nil {
				return usagef("%s: %w", cmd.CommandPath(), err)
			}
			return do.serve(cmd.Context(), o)
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&local, "rail", nil,
		"listen `ADDRESS`: IP:PORT, NIC:PORT, SUBNET:PORT, :PORT for all, or DEVICE/PORT:TCP for RDMA;\n"+
			"repeat for each rail (default: every usable NIC)"+fabricHelp)
	flags.StringVar(&timeline, "timeline", "",
		"write a line to `FILE` every 10 ms: unix_ns, total bytes received, and bytes per rail")
	flags.StringVar(&page, "admin", "", "loopback `ADDRESS` for the dashboard and /metrics, such as 127.0.0.1:7480")
	flags.BoolVar(&insecure, "insecure", false, "serve beyond loopback without a secret or TLS; with TLS, also allow plaintext rails")
	credentials.add(cmd)
	log.Add(cmd)
	return cmd
}

func perfSecondCommand(s streams, do works) *cobra.Command {
	var o perf.SecondOptions
	var credentials credentialFlags
	cmd := &cobra.Command{
		Use: serveSecond, Hidden: true, Args: nothing,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if o.Secret, o.TLS, err = credentials.load(); err != nil {
				return err
			}
			return do.perfHalf(cmd.Context(), o, s.in, s.out)
		},
	}
	cmd.Flags().IntVar(&o.Rails, "rails", 1, "loopback rails")
	credentials.add(cmd)
	return cmd
}
