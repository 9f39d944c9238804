package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"railyard/test/internal/nodeproc"
)

var errUsage = errors.New("wrong usage")

var subcommands = map[string]func(ctx context.Context, args []string, out io.Writer) error{"faults": runFaults, "load": runLoad}

func main() {
	nodeproc.Serve(startChild)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills this process, and its children with it
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return
	}
	fmt.Fprintln(os.Stderr, "chaos:", err)
	if errors.Is(err, errUsage) {
		os.Exit(2)
	}
	os.Exit(1)
}

func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) == 0 || subcommands[args[0]] == nil {
		return fmt.Errorf("%w: the first argument must be faults or load", errUsage)
	}
	return subcommands[args[0]](ctx, args[1:], out)
}

// parseFlags parses the arguments of a subcommand, which must all be flags.
func parseFlags(flags *flag.FlagSet, args []string) error {
	if err := flags.Parse(args); err != nil {
		return fmt.Errorf("%w: %w", errUsage, err)
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%w: %q is no flag", errUsage, flags.Arg(0))
	}
	return nil
}
