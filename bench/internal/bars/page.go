package bars

import (
	"fmt"
	"os"
	"strings"
)

// leastPublished is the fewest rounds that a figure on a page may rest on.
const leastPublished = 3

// section is a part of a page, between <!-- name --> and <!-- /name -->.
type section struct{ name, text string }

// sections returns the program's tables: that for contributors, that for users, and those about single topics.
func sections(program string, lines []Line, s settings) []section {
	return []section{
		{program, fullTable(lines, s)},
		{program + " summary", s.caption() + "\n\n" + labelTable(lines, "")},
		{program + " streams", s.caption() + "\n\n" + labelTable(lines, "streams")},
		{program + " pieces", s.caption() + "\n\n" + labelTable(lines, "pieces")},
		{program + " tls", s.caption() + "\n\n" + labelTable(lines, "tls")},
		{program + " wide", s.caption() + "\n\n" + labelTable(lines, "wide")},
	}
}

// fullTable has the figures that are in no table for users, with their bars. Verdicts change with the machine, and comparisons with an
// earlier release only guard against regressions, so both are only printed.
func fullTable(lines []Line, s settings) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n| load | Railyard | against | ratio; bar | rounds |\n|---|---|---|---|---|\n", s.caption())
	for _, l := range lines {
		if l.label.Load != "" || l.Against == Reference {
			continue
		}
		against, result := strings.Join(append([]string{l.Against + " " + l.Theirs}, l.Others...), ", "), l.ratio()
		if l.absolute {
			against = strings.Join(l.Others, ", ")
		}
		if l.Bar != (Bar{}).String() {
			result += "; " + l.Bar
		}
		if l.Skipped != "" {
			result = l.verdict()
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %d |\n", l.Load, l.Ours, against, result, len(l.Rounds))
	}
	return b.String()
}

// labelTable gives each load one value. Its further comparisons have other median rounds, so they show only their ratios.
func labelTable(lines []Line, table string) string {
	var first, rest strings.Builder
	for i, l := range lines {
		if l.label.Load == "" || l.Skipped != "" || l.label.Table != table {
			continue
		}
		rows := &rest
		if l.label.Leads {
			rows = &first
		}
		if i > 0 && lines[i-1].label.Load == l.label.Load {
			fmt.Fprintf(rows, "| %s | | %s | %s |\n", l.label.Load, l.label.Against, l.ratio())
			continue
		}
		fmt.Fprintf(rows, "| %s | %s | %s: %s | %s |\n", l.label.Load, l.Ours, l.label.Against, l.Theirs, l.ratio())
	}
	return "| load | Railyard | compared with | ratio |\n|---|---|---|---|\n" + first.String() + rest.String()
}

// filled returns a page in which each of the sections that it has is replaced. It must have at least one.
func filled(file string, list []section) ([]byte, error) {
	old, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("the page to fill: %w", err)
	}
	page, found := string(old), false
	for _, s := range list {
		begin, end := "<!-- "+s.name+" -->", "<!-- /"+s.name+" -->"
		before, rest, _ := strings.Cut(page, begin)
		if _, after, ok := strings.Cut(rest, end); ok {
			page, found = before+begin+"\n"+s.text+end+after, true
		}
	}
	if !found {
		return nil, fmt.Errorf("%s has no <!-- %s --> … <!-- /%[2]s --> to fill", file, list[0].name)
	}
	return []byte(page), nil
}

func fill(file string, list []section) error {
	page, err := filled(file, list)
	if err != nil {
		return err
	}
	return os.WriteFile(file, page, 0o644)
}
