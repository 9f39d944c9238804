package cli

import (
	"bytes"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"railyard/cmd/railyard/internal/top"
	"railyard/internal/base/escape"
	"railyard/internal/base/textfile"
)

// tokenVariable is where a node's token may be: on the command line everybody on this host could read it.
const tokenVariable = "RAILYARD_TOKEN"

type topFlags struct {
	once, json bool
	tokenFile  string
}

const topColumns = `In the header, ops is the rate of operations, pending the number in flight, and acks the time until a peer
acknowledges a message. calls covers only those that this node makes. wire lists each peer's protocol features.
For each rail, a wide terminal shows:

  RAIL            its number in the session
  LOCAL, REMOTE   its NICs
  STATE           up, suspect, down, connecting or probation, or why traffic avoids it, such as lossy or slow
  SINCE, CAUSE    for how long, and why
  OUT, IN, TREND  its traffic
  UNACKED         its bytes in flight
  LOSS            the share of recent packets that were lost
  FAILS, GEN      its lost connections, and its reconnects
  CAPACITY        its estimated speed
  WEIGHT          how much of its normal share it gets`

func topCommand(s streams) *cobra.Command {
	var f topFlags
	cmd := &cobra.Command{
		Use:   "top ADDRESS",
		Short: "Monitor a node's peers and rails",
		Long: "Shows a node's rails, throughput, latency, failovers and events, updated every second. ADDRESS is the\n" +
			"node's admin address (Config.Admin or --admin). Set NO_COLOR to disable colors.\n\n" + topColumns,
		Example: "  railyard top 127.0.0.1:7480\n" +
			"  railyard top 127.0.0.1:7480 --once          # print one snapshot\n" +
			"  railyard top 127.0.0.1:7480 --once --json   # the full state, for scripts",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usagef("%s: expected one admin address, such as 127.0.0.1:7480", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0], s) },
	}
	cmd.Flags().BoolVar(&f.once, "once", false, "print one snapshot and exit")
	cmd.Flags().BoolVar(&f.json, "json", false, "with --once, print the node's state as JSON")
	cmd.Flags().StringVar(&f.tokenFile, "token-file", "", "`FILE` with the admin token (default: $"+tokenVariable+")")
	return cmd
}

// adminPage returns the client of a node's admin page, or a usage error.
func adminPage(address, tokenFile string) (*top.Node, error) {
	token := os.Getenv(tokenVariable)
	if tokenFile != "" {
		b, err := textfile.Read(tokenFile)
		if err != nil {
			return nil, usagef("--token-file: %w", err)
		}
		token = strings.TrimSpace(textfile.Decode(b))
	}
	node, err := top.At(address, token)
	if err != nil {
		return nil, usageError{err}
	}
	node.TokenFile = tokenFile
	return node, nil
}

func (f *topFlags) run(cmd *cobra.Command, address string, s streams) error {
	node, err := adminPage(address, f.tokenFile)
	columns := width(s.out)
	switch {
	case err != nil:
		return err
	case f.json && !f.once:
		return usagef("%s: --json requires --once", cmd.CommandPath())
	case !f.once && columns == 0:
		return usagef("%s: a live view needs a terminal: use --once", cmd.CommandPath())
	}
	if f.json {
		text, err := node.Raw(cmd.Context())
		if err != nil {
			return fmt.Errorf("node at %s: %w", address, err)
		}
		_, err = fmt.Fprintf(s.out, "%s\n", escape.JSON(bytes.TrimSpace(text)))
		return err
	}
	o := top.Options{Node: node, In: s.in, Out: s.out, Color: columns > 0 && os.Getenv("NO_COLOR") == ""}
	if f.once {
		if columns == 0 {
			columns = pageWidth
			o.Unclipped = true
		}
		err = top.Once(cmd.Context(), o, columns)
	} else {
		err = top.Run(cmd.Context(), o)
	}
	if err != nil {
		return fmt.Errorf("node at %s: %w", address, err)
	}
	return nil
}
