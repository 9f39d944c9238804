package cli

import (
	"io"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"railyard/cmd/railyard/internal/check"
	"railyard/cmd/railyard/internal/perf"
)

type checkFlags struct {
	rails       []string
	credentials credentialFlags
	json        bool
}

func checkCommand(s streams, do works) *cobra.Command {
	var f checkFlags
	cmd := &cobra.Command{
		Use:   "check ADDRESS",
		Short: "Test whether the paths to a node survive the loss of a NIC",
		Long: "Connects to a running node and tests each pair of NICs: reachability, the egress NIC at both ends, RTT, and\n" +
			"full-size packets. If one NIC can cut the hosts off, it prints how to fix that and exits with 1.\n\n" +
			"EGRESS shows the NICs through which packets really leave, with (pinned) if the socket is bound to its NIC.\n" +
			"Pairs that are not meant to connect show unreachable. A NIC that is down may be missing: compare with ip link.",
		Example: "  railyard check 10.0.0.2:7400\n" +
			"  railyard check 10.0.0.2:7400,10.0.1.2:7400 --json",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usagef("%s takes the address of one node, such as 10.0.0.2:7400", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0], s, do) },
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&f.rails, "rail", nil, "`NIC` of this host, by name or address; once for each rail (default: every usable NIC)")
	f.credentials.add(cmd)
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
	return cmd
}

func (f *checkFlags) options(address string) (o check.Options, err error) {
	o.Address = address
	for one := range strings.SplitSeq(address, ",") {
		if _, _, err := net.SplitHostPort(strings.TrimSpace(one)); err != nil {
			return o, err
		}
	}
	if o.Rails, err = perf.Bindings(f.rails); err != nil {
		return o, err
	}
	o.Secret, o.TLS, err = f.credentials.load()
	return o, err
}

func (f *checkFlags) run(cmd *cobra.Command, address string, s streams, do works) error {
	o, err := f.options(address)
	if err != nil {
		return usagef("%s: %w", cmd.CommandPath(), err)
	}
	report, err := do.check(cmd.Context(), o)
	switch {
	case cmd.Context().Err() != nil:
		return errInterrupted
	case err != nil:
		return err
	case f.json:
		err = printJSON(s.out, report)
	default:
		_, err = io.WriteString(s.out, check.Text(report))
	}
	if err != nil {
		return err
	}
	return check.Verdict(report)
}
