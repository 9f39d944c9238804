// Replicator is a replicated block device. Its nodes keep copies of a volume in sync over all their NICs, and serve it over NBD.
//
// README.md is the manual. Start reading the code at internal/node/node.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"railyard/snapshot"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C does not wait
	err := rootCommand().ExecuteContext(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "replicator:", err)
	}
	os.Exit(exitCode(err))
}

func exitCode(err error) int {
	if err == nil {
		return 0
	}
	outcome, _ := errors.AsType[outcomeError](err)
	return max(1, exitCodes[outcome.Outcome])
}

func rootCommand() *cobra.Command {
	build := snapshot.ThisBuild()
	root := &cobra.Command{
		Use: "replicator", Short: "A replicated block device over many rails", SilenceUsage: true, SilenceErrors: true,
		Version: fmt.Sprintf("%s (%s, %s)", build.Version, build.Go, build.Platform),
	}
	version := &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		Run: func(c *cobra.Command, _ []string) {
			_, _ = fmt.Fprintln(c.OutOrStdout(), "replicator version", root.Version)
		},
	}
	root.CompletionOptions.DisableDefaultCmd = true
	root.AddCommand(serveCommand(), statusCommand(), handoverCommand(), memberCommand(), growCommand(), importCommand(), verifyCommand(),
		scrubCommand(), evictCommand(), admitCommand(), demoCommand(), trialCommand(), version)
	return root
}
