package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"railyard/snapshot"
)

func versionCommand(s streams) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print version and build information",
		Args:  nothing,
		RunE: func(*cobra.Command, []string) error {
			if asJSON {
				return printJSON(s.out, snapshot.ThisBuild())
			}
			_, err := fmt.Fprintln(s.out, versionLine())
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	return cmd
}

func versionLine() string {
	b := snapshot.ThisBuild()
	text := fmt.Sprintf("railyard %s, %s, %s", b.Version, b.Go, b.Platform)
	if b.Revision != "" {
		text += fmt.Sprintf(", commit %s of %s", b.Revision, b.Time)
	}
	return text
}

// addVersionFlag makes --version print the same as the command. Without it, the root command prints its help.
func addVersionFlag(root *cobra.Command) {
	wanted := root.Flags().Bool("version", false, "print version and build information")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if !*wanted {
			return cmd.Help()
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), versionLine())
		return err
	}
}
