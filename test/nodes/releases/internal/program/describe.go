package program

import (
	"fmt"
	"strings"
)

// Size formats a number of bytes.
func Size(bytes int) string {
	switch {
	case bytes >= MiB:
		return fmt.Sprintf("%.1f MiB", float64(bytes)/MiB)
	case bytes >= KiB:
		return fmt.Sprintf("%d KiB", bytes/KiB)
	}
	return fmt.Sprintf("%d B", bytes)
}

// String describes the program, with a line for each group of flows, each run of like nodes, and each outage.
func (p *Program) String() string {
	lines := []string{fmt.Sprintf("program %s: %d rails, MaxMemory %s, Window %s, SendWait %v, horizon %v",
		p.Name(), p.Rails, Size(p.MaxMemory()), Size(p.Window()), p.SendWait, p.Horizon)}
	first := 0
	for last, f := range p.Flows {
		if last+1 == len(p.Flows) || p.Flows[last+1].Group != f.Group {
			lines = append(lines, p.describeFlows(first, last))
			first = last + 1
		}
	}
	first = 0
	for last, n := range p.Nodes {
		if last+1 == len(p.Nodes) || p.Nodes[last+1] != n {
			lines = append(lines, fmt.Sprintf("nodes %d-%d: %s", first, last, n.describe()))
			first = last + 1
		}
	}
	for _, o := range p.Outages {
		lines = append(lines, fmt.Sprintf("outage: %+v", o))
	}
	return strings.Join(lines, "\n  ")
}

func (p *Program) describeFlows(first, last int) string {
	f, l := &p.Flows[first], &p.Flows[last]
	text := fmt.Sprintf("flows %d-%d from nodes %d-%d, starting %v-%v: %d × %d × %s by %s",
		first, last, f.From, l.From, f.Start, l.Start, f.Rounds, f.Burst, Size(f.Size), f.Op)
	if f.Op.Calls() || f.Op == Watch {
		text += " for " + Size(f.Reply)
	}
	if f.Timeout != 0 {
		text += fmt.Sprintf(" within %v", f.Timeout)
	}
	return text + fmt.Sprintf(", gap %v, to %s", f.Gap, p.describeTarget(f.To, max(f.Hops, 1)))
}

func (p *Program) describeTarget(target, hops int) string {
	t := &p.Targets[target]
	var text strings.Builder
	fmt.Fprintf(&text, "target %d (%d %s on node %d", target, t.Actors, t.Behavior, t.Node)
	if t.Delay != 0 {
		fmt.Fprintf(&text, ", %v each", t.Delay)
	}
	if t.Rate != 0 {
		fmt.Fprintf(&text, ", %s/s", Size(t.Rate))
	}
	for _, pause := range t.Pauses {
		fmt.Fprintf(&text, ", pausing at %v for %v", pause.From, pause.For)
	}
	if hops > 0 && (t.Behavior == Forwards || t.Behavior == Calls || t.Behavior == Splits) {
		text.WriteString(", next " + p.describeTarget(t.Next, hops-1))
	}
	return text.String() + ")"
}

func (n *Node) describe() string {
	text := fmt.Sprintf("%v away, %s/s", n.Delay, Size(n.Rate))
	if n.Old {
		text += ", old"
	}
	if n.Fate != Stays {
		text += fmt.Sprintf(", %s at %v", n.Fate, n.At)
	}
	if n.Limit != 0 {
		text += fmt.Sprintf(" within %v", n.Limit)
	}
	if n.Down != 0 {
		text += fmt.Sprintf(", back after %v", n.Down)
	}
	return text
}
