// Command passing times puts of 1 KiB to 16 MiB while puts of 256 MiB go to the same peer, between nodes in one process.
//
//	go run -C bench ./passing [--rails tcp|one|tls|shm] [--svg FILE]
//	go run -C bench ./passing --rails verbs DEVICE DEVICE    an RDMA device for each node
//
// Each takes turns with a put between a second pair of nodes, which have connections of their own, and share only the CPUs with the bulk.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"slices"
	"time"

	"railyard/bench/internal/cell"
	"railyard/bench/internal/plot"
)

const (
	smallest, largest = 1 << 10, 16 << 20
	bulkSize          = 256 << 20
)

func main() {
	rails := flag.String("rails", "tcp", "tcp (two rails), one, tls, shm or verbs")
	period := flag.Duration("time", time.Second, "how long each size is measured")
	svg := flag.String("svg", "", "draw the delays into this file")
	flag.Parse()
	chart, err := measure(*rails, *period)
	if err == nil && *svg != "" {
		err = chart.Save(*svg)
	}
	if err != nil {
		log.Fatal("passing: ", err)
	}
}

func measure(rails string, period time.Duration) (plot.Chart, error) {
	chart := newChart()
	shared, err := newPair(rails, flag.Args(), bulkSize)
	if err != nil {
		return chart, err
	}
	separate, err := newPair(rails, flag.Args(), largest)
	if err != nil {
		return chart, err
	}
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	for range 2 {
		go func() {
			for ctx.Err() == nil {
				if err := shared.put(ctx, bulkSize); err != nil {
					fail(err)
				}
			}
		}()
	}
	time.Sleep(time.Second)
	fmt.Println("milliseconds: the median and p99 in the same session, then over separate connections")
	for size := smallest; size <= largest; size *= 2 {
		delays, err := timePuts(ctx, size, period, shared, separate)
		if err != nil {
			return chart, errors.Join(err, context.Cause(ctx))
		}
		fmt.Printf("%8s %7.2f\n", cell.Bytes(int64(size)), delays)
		chart.Xs = append(chart.Xs, float64(size))
		for i, delay := range delays {
			chart.Series[i].Values = append(chart.Series[i].Values, delay)
		}
	}
	return chart, nil
}

// timePuts lets the pairs take turns, and returns the median and the 99th percentile of each, in milliseconds.
func timePuts(ctx context.Context, size int, period time.Duration, pairs ...*pair) (delays []float64, err error) {
	took := make([][]float64, len(pairs))
	for end := time.Now().Add(period); len(took[0]) == 0 || time.Now().Before(end); {
		for i, p := range pairs {
			time.Sleep(time.Millisecond)
			start := time.Now()
			if err := p.put(ctx, size); err != nil {
				return nil, err
			}
			took[i] = append(took[i], 1e3*time.Since(start).Seconds())
		}
	}
	for _, all := range took {
		slices.Sort(all)
		delays = append(delays, all[len(all)/2], all[len(all)*99/100])
	}
	return delays, nil
}

func newChart() plot.Chart {
	return plot.Chart{
		Title: "Delay of a put beside bulk, by its size", Unit: "ms",
		Label: func(i int) string {
			if i%2 != 0 {
				return ""
			}
			return cell.Bytes(smallest << i)
		},
		Series: []plot.Series{
			{Name: "same session, median", Color: plot.OurColor},
			{Name: "same session, p99", Color: plot.OurColor, Dashed: true},
			{Name: "separate, median", Color: plot.TheirColor},
			{Name: "separate, p99", Color: plot.TheirColor, Dashed: true},
		},
	}
}
