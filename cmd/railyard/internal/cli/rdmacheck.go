package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"railyard/cmd/railyard/internal/perf"
	"railyard/cmd/railyard/internal/rdmacheck"
)

func rdmaCheckCommand(s streams, do works) *cobra.Command {
	var o rdmacheck.Options
	var local []string
	var credentials credentialFlags
	cmd := &cobra.Command{
		Use:   "rdma-check",
		Short: "Check cancel, revoke, pools and bandwidth on RDMA devices",
		Long: "Run `railyard perf serve --rail DEVICE/PORT:TCP` on one host and this command on the other.\n" +
			"It prints one line per check, and exits with 1 if any fails.",
		Args: nothing,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if o.Rails, err = perf.Bindings(local); err != nil {
				return usageError{fmt.Errorf("%s: invalid --rail: %w", cmd.CommandPath(), err)}
			}
			switch {
			case o.To == "" || len(local) == 0:
				return usagef("%s needs --to ADDRESS and --rail DEVICE/PORT", cmd.CommandPath())
			case o.Rounds < 1:
				return usagef("%s: --rounds must be at least 1", cmd.CommandPath())
			case o.Time <= 0 || o.Time > rdmacheck.MaxTime:
				return usagef("%s: --time must be above 0 and at most %v", cmd.CommandPath(), rdmacheck.MaxTime)
			}
			if o.Secret, _, err = credentials.load(); err != nil {
				return usagef("%s: %w", cmd.CommandPath(), err)
			}
			if err = do.rdmaCheck(cmd.Context(), o, s.out); cmd.Context().Err() != nil {
				return errInterrupted
			}
			if advice := perf.CredentialsError(err, o.To, o.Secret); advice != nil {
				return advice
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.To, "to", "", "`ADDRESS` that railyard perf serve printed")
	flags.StringArrayVar(&local, "rail", nil, "local `DEVICE/PORT`, once for each rail"+fabricHelp)
	flags.IntVar(&o.Rounds, "rounds", 1000, "rounds of the pool, cancel, revoke and release checks")
	flags.DurationVar(&o.Time, "time", 3*time.Second, "duration of each bandwidth measurement")
	credentials.addSecret(cmd)
	return cmd
}

const fabricHelp = ";\noptions follow after commas: plane=, role=standby|contact-only, connections=,\n" +
	"dscp=, tc=, sl=, pkey=, gid=, ordering=strict"
