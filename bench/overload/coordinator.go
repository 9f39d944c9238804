package main

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"railyard/bench/internal/plot"
)

func coordinate() error {
	if runtime.NumCPU() < 2 {
		return errors.New("it needs two CPUs")
	}
	offers := "0.1,0.25,0.5,0.75,1,1.5,2,3"
	if *triggers != "" {
		offers = "0.5"
	}
	counts, errPeers := numbers(*peerCounts)
	offered, errOffer := numbers(cmp.Or(*factors, offers))
	if err := errors.Join(errPeers, errOffer, run("ip", "link", "set", "lo", "up")); err != nil {
		return err
	}
	chart := plot.Chart{Title: "Answers a second, by the offered load over the capacity", Xs: offered,
		Label: func(i int) string { return fmt.Sprint(offered[i]) }}
	for load := range strings.SplitSeq(*loadNames, ",") {
		most, err := capacityOf(load)
		if err != nil {
			return err
		}
		for i, peers := range counts {
			for contender := range strings.SplitSeq(*contenders, ",") {
				at := setting{contender, load, int(peers)}
				answers, err := measureSetting(at, most, offered)
				if err != nil {
					return fmt.Errorf("%s: %w", at, err)
				}
				chart.Series = append(chart.Series, series(at, i, answers))
			}
		}
	}
	if *picture == "" {
		return nil
	}
	return chart.Save(*picture)
}

func series(at setting, index int, answers []float64) plot.Series {
	colors := []string{plot.OurColor, plot.TheirColor, "#2b5fb3"}
	name := map[string]string{"rails": "Railyard", "grpc": "gRPC"}[at.Contender]
	return plot.Series{Name: fmt.Sprintf("%s, %d", name, at.Peers), Color: colors[index%len(colors)], Dashed: at.Contender == "grpc",
		Values: answers}
}

// capacityOf returns what Railyard's center carries if its peers are few.
func capacityOf(load string) (float64, error) {
	if *capacity > 0 {
		return *capacity, nil
	}
	s, err := startSite(setting{"rails", load, 64})
	defer s.stop()
	if err != nil {
		return 0, err
	}
	_, total, err := s.measure(1e6)
	fmt.Printf("the capacity for %s is %.0f a second\n", load, total.Answers)
	return total.Answers, err
}

const (
	heading = "%-12s %8s %8s %7s %10s %9s %8s %8s %8s %10s %14s\n"
	row     = "%-12s %8.0f %8.0f %7.0f %10.2f %9.2f %8.0f %8.0f %8.0f %10.0f %14.0f\n"
)

func printHeading(at setting) {
	fmt.Printf("\n%s; all figures are for one second\n", at)
	fmt.Printf(heading, "", "offered", "answers", "errors", "center CPU", "peers CPU", "checks", "pings", "recalls", "rails down",
		"sessions ended")
}

func printRow(label string, offered float64, center, all counts) {
	fmt.Printf(row, label, offered, all.Answers, all.Errors, center.CPU, all.CPU-center.CPU, all.Checks, all.Pings, all.Recalls,
		all.RailsDown, all.SessionsEnded)
}

// measureSetting returns the answers a second for each offered load, or prints the recovery from each trigger.
func measureSetting(at setting, most float64, offered []float64) (answers []float64, _ error) {
	if *triggers != "" {
		for trigger := range strings.SplitSeq(*triggers, ",") {
			if err := recovery(at, trigger, most*offered[0]); err != nil {
				return nil, err
			}
		}
		return nil, nil
	}
	s, err := startSite(at)
	defer s.stop()
	if err != nil {
		return nil, err
	}
	printHeading(at)
	for _, factor := range offered {
		center, total, err := s.measure(factor * most)
		if err != nil {
			return nil, err
		}
		printRow(fmt.Sprint(factor, " ×"), factor*most, center, total)
		answers = append(answers, total.Answers)
	}
	fmt.Printf("the last over the peak: %.2f\n", answers[len(answers)-1]/slices.Max(answers))
	return answers, nil
}

// Recovered means at 0.9 of the earlier rate for settled seconds in a row. The search for that ends after longestRecovery seconds.
const (
	settled         = 3
	longestRecovery = 20
)

// recovery prints each second after a trigger, until the rate is back.
func recovery(at setting, trigger string, offered float64) error {
	s, err := startSite(at)
	defer s.stop()
	if err != nil {
		return err
	}
	printHeading(at)
	center, before, err := s.measure(offered)
	if err != nil {
		return err
	}
	printRow("before", offered, center, before)
	share, undo, err := s.pull(trigger, offered)
	if err != nil {
		return err
	}
	defer undo()
	last, err := s.sample(offered)
	for second, good := 1, 0; err == nil && second <= longestRecovery; second++ {
		time.Sleep(time.Second)
		var now sample
		now, err = s.sample(0)
		center, total := now.perSecond(last)
		printRow(fmt.Sprintf("%s +%d s", trigger, second), offered*share, center, total)
		last = now
		good++
		if total.Answers < 0.9*min(before.Answers, offered*share) {
			good = 0
		}
		if good >= settled && total.RailsDown == 0 {
			fmt.Printf("back at 0.9 of the rate after %d s\n", second-good)
			return err
		}
	}
	fmt.Printf("not settled after %d s\n", longestRecovery)
	return err
}

// pull causes a trouble. share is the part of the peers that is left.
func (s *site) pull(trigger string, offered float64) (share float64, undo func(), err error) {
	share, undo = 1, func() {}
	switch trigger {
	case "pause":
		err = s.center.signal(syscall.SIGSTOP)
		time.Sleep(time.Second)
		err = errors.Join(err, s.center.signal(syscall.SIGCONT))
	case "restart":
		s.center.kill()
		err = s.startCenter()
	case "burst":
		_, err = s.sample(10 * offered)
		time.Sleep(2 * time.Second)
	case "switch":
		err = run("nft", "table ip switch { chain in { type filter hook input priority 0; ip daddr "+planes[0]+" drop; }; }")
		undo = func() { _ = run("nft", "delete table ip switch") } // the namespace ends with this program anyway
	case "kill":
		s.others[0].kill()
		s.others = s.others[1:]
		share = float64(len(s.others)) / float64(len(s.others)+1)
	default:
		err = fmt.Errorf("there is no trigger %q", trigger)
	}
	return share, undo, err
}
