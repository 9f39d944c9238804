package main

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"railyard/internal/support/figure"
	"railyard/internal/support/seeds"
)

// Eight NICs of 25 Gbit/s.
const wideNICs, wideRate, wideRoundTrip = 8, 25_000_000_000 / 8, 30 * time.Microsecond

// wideRows are broadcasts among members that have met. A seed draws the number of members, and a size within a quarter of mib. Its result
// is the median of so many versions. The floor is for the median share of the ideal: the bytes over one host's NICs, plus a round trip.
var wideRows = []struct {
	speedCheck
	mib, versions, least, most, troubled int
}{
	{speedCheck{name: "small", floor: 0.42}, 4, 5, 4, 16, 0},
	{speedCheck{name: "large", floor: 0.76}, 64, 1, 4, 16, 0},
	{speedCheck{name: "many", floor: 0.5}, 64, 1, 56, 64, 0},
	{speedCheck{name: "dead", floor: 0.6, fault: freeze}, 64, 1, 14, 16, 1},
	{speedCheck{name: "slow", floor: 0.6, fault: slow}, 64, 1, 14, 16, 1},
	{speedCheck{name: "two-dead", floor: 0.5, fault: freeze}, 64, 1, 14, 16, 2},
}

func checkWide(t *testing.T, names *regexp.Regexp, chosen *seeds.Range) {
	for _, row := range wideRows {
		if !names.MatchString(row.name) {
			continue
		}
		var shares []float64
		for seed := range chosen.All() {
			random, c := rand.New(rand.NewPCG(seed, 0)), row.speedCheck
			l := links{row.mib<<20*3/4 + random.IntN(row.mib<<19), wideRate, wideRoundTrip, wideNICs}
			c.members, c.after = row.least+random.IntN(row.most-row.least+1), 0.1+0.6*random.Float64()
			for _, victim := range random.Perm(c.members)[:row.troubled] {
				c.victims = append(c.victims, victim+1)
			}
			ideal := time.Duration(l.size)*time.Second/(wideNICs*wideRate) + wideRoundTrip
			took := l.broadcast(t, c, ideal, row.versions, 10*time.Millisecond)
			slices.Sort(took)
			shares = append(shares, float64(ideal)/float64(took[len(took)/2]+wideRoundTrip/2))
		}
		slices.Sort(shares)
		f := figure.Figure{Name: row.name + ": share of the ideal", Value: shares[len(shares)/2], Rate: true, Limit: row.floor}
		fmt.Printf("%-4s %-9s %.2f of the ideal (floor %.2f), from %.2f\n", verdict(t, f), row.name, f.Value, row.floor, shares)
	}
}
