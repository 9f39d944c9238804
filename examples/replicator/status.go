package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/home"
	"railyard/examples/replicator/internal/node"
	"railyard/examples/replicator/internal/replica"
	"railyard/internal/base/escape"
)

const askTime = 5 * time.Second

func statusCommand() *cobra.Command {
	var data string
	var asJSON, watch bool
	c := &cobra.Command{
		Use: "status", Short: "Show a node's role, its peers, rails and clients, and what it waits for", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var before *node.Status
			for {
				s, err := ask(c.Context(), data)
				if err != nil {
					return err
				}
				if asJSON {
					if err := json.NewEncoder(c.OutOrStdout()).Encode(s); err != nil {
						return err
					}
				} else {
					show(c.OutOrStdout(), &s, before)
				}
				if !watch {
					return nil
				}
				before = &s
				select {
				case <-time.After(time.Second):
				case <-c.Context().Done():
					return nil
				}
			}
		},
	}
	dataFlag(c, &data)
	c.Flags().BoolVar(&asJSON, "json", false, "print one line of JSON per sample")
	c.Flags().BoolVar(&watch, "watch", false, "repeat every second")
	return c
}

func dataFlag(c *cobra.Command, data *string) {
	c.Flags().StringVar(data, "data", "", "data directory of a running node")
	_ = c.MarkFlagRequired("data")
	c.PreRunE = func(*cobra.Command, []string) (err error) {
		*data, err = home.Data(*data)
		return err
	}
}

func ask(ctx context.Context, data string) (node.Status, error) {
	ctx, done := context.WithTimeout(ctx, askTime)
	defer done()
	return node.Ask(ctx, data)
}

// show writes a status for people. Before is the one of a second ago, if there is one: it gives the pace.
func show(w io.Writer, s, before *node.Status) {
	line := func(format string, args ...any) { _, _ = fmt.Fprintln(w, escape.Text(fmt.Sprintf(format, args...))) }
	role := "replica"
	switch {
	case s.Open:
		role = "primary"
	case s.Leads:
		role = "about to be primary"
	case s.DiskFault != "":
		role = "replica, disk failed"
	case !s.Whole:
		role = "replica, resyncing"
	}
	line("%s of %s at %s: %s", s.Node, s.Volume, s.Level, role)
	line("  epoch %d, record %d, primary %s, in sync %s; Raft leader %s",
		s.Epoch, s.Last.Sequence, s.Primary, join(s.Roster.InSync), s.Leader)
	line("  size %s, volume ID %s, generation %d", new(node.Bytes(s.Size)), cmp.Or(s.VolumeID, "none yet"), s.Generation)
	if s.Unzeroed > 0 {
		line("  zeroing: %s of trimmed blocks left; do not copy the image yet", new(node.Bytes(s.Unzeroed)))
	}
	for _, wait := range s.Waiting {
		line("  waiting: %s", wait.Reason)
		line("  remedy: %s", wait.Remedy)
	}
	for _, m := range s.Members {
		line("  %s%s", m.Member, progress(s, before, m.Member))
		for _, r := range m.Rails {
			line("    %s → %s %s %s %v", r.Local, r.Remote, r.State, r.Reason, r.RoundTrip.Round(10*time.Microsecond))
		}
		if len(m.Rails) == 0 {
			line("    out of reach")
		}
	}
	if id := clients.ID(s.Writer); s.Exclusive && uint32(s.Writer) != 0 { // its node may be out of reach, and the list lacks it then
		line("  last writer: client %s", id)
	}
	for _, c := range s.Clients {
		line("  client %s: %s at %s since %s, %s", c.ID, c.Address, c.Node, c.Since.Local().Format(time.DateTime), access(c))
	}
}

func access(c node.Client) string {
	switch {
	case c.Barred:
		return "writes refused"
	case c.Wrote:
		return "has written"
	}
	return "has not written"
}

// progress tells what the primary knows of a member.
func progress(s, before *node.Status, n replica.Name) string {
	at := slices.IndexFunc(s.Peers, func(p replica.PeerStatus) bool { return p.Name == n })
	if at < 0 {
		return ""
	}
	p := s.Peers[at]
	text := ": out of sync"
	if p.InSync {
		text = ": in sync"
	}
	if !p.Filling {
		return fmt.Sprintf("%s, %d records behind", text, p.Behind)
	}
	const width = 20
	done := 0
	if p.Total > 0 {
		done = width * (p.Total - p.Left) / p.Total
	}
	bar := strings.Repeat("#", done) + strings.Repeat(".", width-done)
	text = fmt.Sprintf(": resyncing [%s] %d of %d extents left", bar, p.Left, p.Total)
	if before != nil && at < len(before.Peers) && before.Peers[at].Left > p.Left {
		text += fmt.Sprintf(", about %d s", p.Left/(before.Peers[at].Left-p.Left))
	}
	return text
}

func join(names []replica.Name) string {
	var list []string
	for _, n := range names {
		list = append(list, string(n))
	}
	return strings.Join(list, " ")
}
