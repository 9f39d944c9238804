package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"github.com/spf13/cobra"
)

// The exit codes.
const (
	codeWell   = 0
	codeFailed = 1
	codeUsage  = 2
)

// usageError is a mistake of whoever typed the command.
type usageError struct{ err error }

func (u usageError) Error() string { return u.err.Error() }
func (u usageError) Unwrap() error { return u.err }

// errInterrupted says that a signal ended the command.
var errInterrupted = errors.New("interrupted")

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// streams are what a command reads and writes.
type streams struct {
	in       io.Reader
	out, err io.Writer
}

// Main runs the command line and gives the exit code.
func Main(args []string, in io.Reader, out, errOut io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// From the first signal on the next one is the system's: it ends the process at once.
	defer context.AfterFunc(ctx, stop)()
	return run(ctx, args, streams{in, out, errOut})
}

func run(ctx context.Context, args []string, s streams) int {
	return runWith(ctx, args, s, realWorks())
}

func runWith(ctx context.Context, args []string, s streams, do works) int {
	root := rootCommand(s, do)
	// What cobra refuses before a command runs is wrong usage too, and its errors have no type.
	understood := false
	root.PersistentPreRun = func(*cobra.Command, []string) { understood = true }
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return codeWell
	}
	line := oneLine(err)
	if !strings.HasPrefix(line, root.Name()) { // else it says already which command it is about
		line = root.Name() + ": " + line
	}
	fmt.Fprintln(s.err, line)
	var usage usageError
	if errors.As(err, &usage) || !understood {
		return codeUsage
	}
	return codeFailed
}

// oneLine keeps the promise of one clear line: joined errors have several, and what was typed may have anything in it.
func oneLine(err error) string {
	text := strings.Join(strings.FieldsFunc(err.Error(), func(r rune) bool { return r == '\n' || r == '\r' }), "; ")
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '\uFFFD'
		}
		return r
	}, text)
}

func rootCommand(s streams, do works) *cobra.Command {
	root := &cobra.Command{
		Use:   "railyard",
		Short: "Inspect, benchmark and test multi-NIC networks",
		Long: "railyard inspects and tests the network between Railyard nodes. A rail is the connection between one\n" +
			"local and one remote NIC; a node uses all its rails to a peer at once.\n\n" +
			"Exit status: 0 on success, 1 if the command or a check failed, 2 for invalid usage.",
		Args:              group,
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		Example: "  railyard demo failover            # cut links under load, on a dashboard\n" +
			"  railyard info                     # list this host's NICs\n" +
			"  railyard check 10.0.0.2:7400      # are the paths to that node redundant?\n" +
			"  railyard perf put-bw --rails 2    # benchmark two rails over loopback\n" +
			"  railyard top 127.0.0.1:7480       # monitor a running node",
	}
	addVersionFlag(root)
	root.SetIn(s.in)
	root.SetOut(s.out)
	root.SetErr(s.err)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usagef("%s: %w (see %s --help)", cmd.CommandPath(), err, cmd.CommandPath())
	})
	root.AddCommand(infoCommand(s, do), checkCommand(s, do), perfCommand(s, do), demoCommand(s, do), topCommand(s),
		drainCommand(s, do), versionCommand(s), manCommand(s), completionCommand(s))
	root.SetHelpCommand(helpCommand())
	return root
}

// helpCommand is cobra's, which takes every word that it does not know for a question about the whole.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Help about any command",
		RunE: func(cmd *cobra.Command, args []string) error {
			about, left, err := cmd.Root().Find(args)
			if err != nil || len(left) > 0 && about.HasSubCommands() {
				return usagef("unknown help topic %q (see %s --help)", strings.Join(args, " "), cmd.Root().Name())
			}
			about.InitDefaultHelpFlag() // which is shown too
			return about.Help()
		},
	}
}

// group is for commands that only hold others.
func group(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	cmd.SuggestionsMinimumDistance = 2 // letters that are wrong
	near := cmd.SuggestionsFor(args[0])
	if slices.Contains(near, args[0]) {
		return usagef("%s: the command %q must come before --", cmd.CommandPath(), args[0])
	}
	if len(near) > 0 {
		return usagef("%s: unknown command %q; did you mean %s?", cmd.CommandPath(), args[0], strings.Join(near, " or "))
	}
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() && c.Name() != "help" {
			names = append(names, c.Name())
		}
	}
	return usagef("%s: unknown command %q; available: %s", cmd.CommandPath(), args[0], strings.Join(names, ", "))
}

// nothing is for commands without arguments.
func nothing(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usagef("%s: unexpected argument %q", cmd.CommandPath(), args[0])
	}
	return nil
}
