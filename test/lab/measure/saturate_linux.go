package main

import (
	"fmt"
	"time"

	"railyard/internal/support/figure"
	"railyard/test/internal/nodeproc"
)

func saturateSuite() func(*report) {
	return floodSuite(func(r *report, o floodOptions) {
		for _, load := range []string{"tiny", "small", "large", "calls", "puts", "gets", "streams", computing} {
			for _, rails := range []int{2, 4} {
				for i, ways := range []string{"one-way", "both"} {
					flows := []flow{{0, 1}, {1, 0}}[:i+1]
					r.run(fmt.Sprintf("%s/%s/%d", load, ways, rails), func() { overLoopback(r, o, load, rails, flows) })
				}
			}
		}
	})
}

func overLoopback(r *report, o floodOptions, load string, rails int, flows []flow) {
	if load == computing { // one turn of all workers takes about a second
		o.window = max(o.window, 4*time.Second)
	}
	var hosts []string
	for i := range rails {
		hosts = append(hosts, fmt.Sprint("127.0.0.", i+1))
	}
	var s floodSite
	defer s.nodes.kill()
	s.add(hosts, nodeproc.Options{Program: o.hub})
	s.add(hosts, nodeproc.Options{Program: o.peer})
	s.start(load, flows)
	t := s.measure(200*ms, o.window)
	directions := 0
	for _, rate := range t.rates {
		if rate > 0 {
			directions++
		}
	}
	health, ok := t.health(r, load)
	ok = r.meets(figure.Figure{Name: "MB/s", Value: (t.rates[0] + t.rates[1]) / 1e6, Rate: true}) && ok
	r.expect(ok && directions == len(flows), "%8.3f MB/s out, %8.3f back, %s", t.rates[0]/1e6, t.rates[1]/1e6, health)
}
