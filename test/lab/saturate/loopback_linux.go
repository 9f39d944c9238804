package main

import (
	"context"
	"fmt"
	"time"

	"railyard/test/internal/nodeproc"
)

func loopbackCells() (all []cell) {
	for _, load := range []string{"tiny", "small", "large", "calls", "puts", "gets", "streams", computing} {
		for _, rails := range []int{2, 4} {
			for i, ways := range []string{"one-way", "both"} {
				flows := []flow{{0, 1}, {1, 0}}[:i+1]
				all = append(all, cell{
					name: fmt.Sprintf("%s/%s/%d", load, ways, rails),
					run:  func(o options) (string, bool, error) { return overLoopback(o, load, rails, flows) },
				})
			}
		}
	}
	return all
}

func overLoopback(o options, load string, rails int, flows []flow) (figures string, ok bool, err error) {
	if load == computing { // one turn of all workers takes about a second
		o.window = max(o.window, 4*time.Second)
	}
	ctx, cancel := context.WithTimeout(context.Background(), o.window+patience)
	defer cancel()
	var config nodeConfig
	for i := range rails {
		config.Hosts = append(config.Hosts, fmt.Sprint("127.0.0.", i+1))
	}
	var s site
	defer s.close()
	for _, program := range []string{"", o.peer} {
		if err := s.add(ctx, config, nodeproc.Options{Program: program}); err != nil {
			return "", false, err
		}
	}
	if err := s.start(ctx, load, flows); err != nil {
		return "", false, err
	}
	t, err := s.measure(ctx, 200*time.Millisecond, o.window)
	directions := 0
	for _, rate := range t.rates {
		if rate > 0 {
			directions++
		}
	}
	health, ok := t.health(load)
	figures = fmt.Sprintf("%8.3f MB/s out, %8.3f back, %s", t.rates[0]/1e6, t.rates[1]/1e6, health)
	return figures, ok && directions == len(flows), err
}
