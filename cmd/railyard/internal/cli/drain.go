package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

type drainFlags struct {
	undo, force bool
	tokenFile   string
}

func drainCommand(s streams, do works) *cobra.Command {
	var f drainFlags
	cmd := &cobra.Command{
		Use:   "drain ADDRESS NIC",
		Short: "Take a NIC of a running node out of service, or put it back",
		Long: "Moves all traffic off a NIC, in both directions, and returns when it can be unplugged.\n" +
			"ADDRESS is the node's admin address. NIC is an interface name, an RDMA port or a rail's address.\n" +
			"The drain lasts until --undo or the node's restart.",
		Example: "  railyard drain 127.0.0.1:7480 eth1\n" +
			"  railyard drain 127.0.0.1:7480 eth1 --undo",
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) != 2:
				return usagef("%s takes an admin address and a NIC, such as 127.0.0.1:7480 eth1", cmd.CommandPath())
			case f.undo && f.force:
				return usagef("%s: --force does not apply to --undo", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0], args[1], s, do) },
	}
	cmd.Flags().BoolVar(&f.undo, "undo", false, "put the NIC back in service")
	cmd.Flags().BoolVar(&f.force, "force", false, "drain even if that cuts a peer off")
	cmd.Flags().StringVar(&f.tokenFile, "token-file", "", "`FILE` with the admin token (default: $"+tokenVariable+")")
	return cmd
}

func (f *drainFlags) run(cmd *cobra.Command, address, nic string, s streams, do works) error {
	node, err := adminPage(address, f.tokenFile)
	if err != nil {
		return err
	}
	outcome := "drained and can be unplugged"
	if f.undo {
		outcome, err = "back in service", do.undrain(node, cmd.Context(), nic)
	} else {
		err = do.drain(node, cmd.Context(), nic, f.force)
	}
	switch {
	case err != nil && cmd.Context().Err() != nil:
		return errors.New("interrupted; the node may still carry the request out")
	case err != nil:
		return fmt.Errorf("node at %s: %w", address, err)
	}
	_, err = fmt.Fprintf(s.out, "%q is %s\n", nic, outcome)
	return err
}
