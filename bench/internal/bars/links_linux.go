package bars

import (
	"context"
	"errors"
	"os"

	"railyard/bench/internal/cell"
	"railyard/test/lab"
)

// HaveLinks reports whether loads with Spec.Mbit can run.
func HaveLinks() bool { return os.Geteuid() == 0 && lab.Enter() == nil }

// RunOverLinks runs a cell in two network namespaces, which are joined by one shaped link for each rail.
func RunOverLinks(ctx context.Context, c cell.Cell) (r cell.Result, err error) {
	rates := make([]int64, c.Spec.Rails)
	for i := range rates {
		rates[i] = int64(c.Spec.Mbit) * 1e6
		if i%2 == 1 && c.Spec.SlowMbit > 0 {
			rates[i] = int64(c.Spec.SlowMbit) * 1e6
		}
	}
	l, err := lab.New(lab.Options{Rails: c.Spec.Rails, Rates: rates})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	host := func(side lab.Side) cell.Host {
		h := cell.Host{Within: l.Within(side)}
		for i := range l.Rails() {
			h.NICs = append(h.NICs, l.Address(side, i).String())
		}
		return h
	}
	c.Driver, c.Server = host(lab.A), host(lab.B)
	return cell.Run(ctx, c)
}
