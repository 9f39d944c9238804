// Cluster runs protoactor's cluster over rails:
//
//	go run ./examples/cluster
//
// It starts three member processes with two rails each, calls grains, kills one member, and replaces it. The members' warnings go to
// standard error. The application is member.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	switch {
	case errors.Is(err, errUsage):
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

// errUsage: the command line is not one of ours.
var errUsage = errors.New("usage: cluster (members are started by it)")

func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("cluster", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	var s settings
	flags.StringVar(&s.name, "member", "", "run as the member with this name")
	flags.StringVar(&s.address, "address", "", "address of this member's first rail")
	seeds := flags.String("seeds", "", "addresses of the members, separated by spaces")
	if err := flags.Parse(args); err != nil || flags.NArg() > 0 {
		return fmt.Errorf("%q: %w", args, errUsage)
	}
	if s.name == "" {
		return tell(ctx, out)
	}
	s.seeds = strings.Fields(*seeds)
	return serve(ctx, s, os.Stdin, out)
}
