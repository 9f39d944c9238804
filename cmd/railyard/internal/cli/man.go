package cli

import (
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

func manCommand(s streams) *cobra.Command {
	return &cobra.Command{
		Use:     "man",
		Short:   "Print the man pages of all commands",
		Example: "  railyard man | man -l -",
		Args:    nothing,
		RunE:    func(cmd *cobra.Command, _ []string) error { return writeManual(s.out, cmd.Root()) },
	}
}

// writeManual writes the page of a command, followed by those of its visible subcommands.
func writeManual(w io.Writer, cmd *cobra.Command) error {
	cmd.DisableAutoGenTag = true
	if err := doc.GenMan(cmd, &doc.GenManHeader{Source: "Railyard"}, w); err != nil {
		return err
	}
	for _, sub := range cmd.Commands() {
		if !sub.IsAvailableCommand() {
			continue
		}
		if err := writeManual(w, sub); err != nil {
			return err
		}
	}
	return nil
}
