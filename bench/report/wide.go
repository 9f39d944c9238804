package main

import (
	"fmt"
	"slices"
	"strconv"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
	"railyard/bench/internal/plot"
)

// The numbers of NICs, and of open transfers, at which the part "wide" is measured.
var (
	wideNICs = []int{2, 3, 4, 8, 16}
	wideOpen = []int{1, 2, 8}
)

// wideMbit is the rate of its links, of which two cores can fill sixteen.
const wideMbit = 100

func wideSpec(load cell.Load, nics, open int) cell.Spec {
	return cell.Spec{Load: load, Size: 1 << 20, Window: open, Rails: nics, Mbit: wideMbit, Split: true}
}

func wideName(s cell.Spec) string {
	name := fmt.Sprintf("wide %s x%d, %d NICs", s.Load, s.Window, s.Rails)
	if s.SlowMbit > 0 {
		name += ", mixed"
	}
	return name
}

// wideRows compare few open transfers on many NICs with a plain program that splits each block evenly.
func wideRows() (list []bars.Row) {
	add := func(s cell.Spec) {
		bar := bars.Figure(raw, s)
		if s.Rails == 8 && s.Window == 1 && s.SlowMbit == 0 {
			bar = bars.AtLeast(0.85, raw, s).Aiming(0.97)
		}
		if s.Rails >= 8 && s.Window == 1 && s.SlowMbit == 0 {
			call := map[cell.Load]string{cell.Put: "Put", cell.Get: "Get"}[s.Load]
			bar = bar.InTable("wide", fmt.Sprintf("one `%s` at a time, %d links", call, s.Rails), "the plain program")
		}
		list = append(list, needsLinks(row(wideName(s), s, bars.Bandwidth, bar)))
	}
	for _, nics := range wideNICs {
		for _, open := range wideOpen {
			add(wideSpec(cell.Put, nics, open))
		}
	}
	add(wideSpec(cell.Get, 2, 1))
	add(wideSpec(cell.Get, 8, 1))
	for _, open := range wideOpen {
		add(bars.With(wideSpec(cell.Put, 8, open), func(s *cell.Spec) { s.SlowMbit = 40 }))
	}
	return list
}

// loneRows compare one transfer at a time over loopback with the baseline. The CPU is the limit there, so dividing it can only cost.
func loneRows() (list []bars.Row) {
	for _, load := range []cell.Load{cell.Put, cell.Get} {
		for _, rails := range []int{2, 8} {
			for size := int64(64 << 10); size <= 16<<20; size *= 4 {
				s := cell.Spec{Load: load, Size: size, Window: 1, Rails: rails}
				name := fmt.Sprintf("lone %s, %d rails, %s", load, rails, cell.Bytes(size))
				list = append(list, row(name, s, bars.Bandwidth, bars.AtLeast(0.92, bars.Baseline, s).Aiming(1)))
			}
		}
	}
	return list
}

// wideChart plots the rate of puts against the number of NICs.
func wideChart(lines []bars.Line) (plot.Chart, error) {
	c := plot.Chart{
		Title: fmt.Sprintf("Puts of 1 MiB by the number of NICs, on real sockets and links of %d Mbit/s", wideMbit), Unit: "MB/s",
		Label: func(i int) string { return strconv.Itoa(wideNICs[i]) }, Linear: true,
	}
	for _, nics := range wideNICs {
		c.Xs = append(c.Xs, float64(nics))
	}
	for _, open := range []int{1, 8} {
		mine := plot.Series{Name: fmt.Sprintf("Railyard, %d open", open), Color: plot.OurColor, Dashed: open > 1}
		theirs := plot.Series{Name: fmt.Sprintf("plain program, %d open", open), Color: plot.TheirColor, Dashed: open > 1}
		for _, nics := range wideNICs {
			load := wideName(wideSpec(cell.Put, nics, open))
			i := slices.IndexFunc(lines, func(l bars.Line) bool { return l.Load == load })
			if i < 0 {
				return c, fmt.Errorf("--wide-svg needs the row %q", load)
			}
			mine.Values = append(mine.Values, lines[i].Values[0])
			theirs.Values = append(theirs.Values, lines[i].Values[1])
		}
		c.Series = append(c.Series, theirs, mine)
	}
	return c, nil
}
