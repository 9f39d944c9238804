package paths

import "slices"

// MaxRails bounds the rails between two nodes.
const MaxRails = 64

// slots counts the paths at each main address.
type slots map[int]int

func slotsOf(list []*candidate) slots {
	s := make(slots)
	for _, c := range list {
		s.add(c)
	}
	return s
}

func (s slots) add(c *candidate) {
	s[c.ends[0].slot]++
	s[c.ends[1].slot]++
}

func (s slots) load(c *candidate) int { return s[c.ends[0].slot] + s[c.ends[1].slot] }

// lacks reports whether an end of c has no path yet.
func (s slots) lacks(c *candidate) bool { return s[c.ends[0].slot] == 0 || s[c.ends[1].slot] == 0 }

// spreads reports whether c is as good as best, and shares its addresses with fewer paths.
func (s slots) spreads(c, best *candidate) bool {
	return (best.routed() || best.rail == nil) && s.load(c) < s.load(best) && compareClass(c, best) == 0
}

// choice is a set of paths. Its first paired members share no address.
type choice struct {
	all    []*candidate
	paired int
}

// choose picks paths from a list that is sorted best first: as many as possible that share no NIC in either direction, then pairs of
// the addresses that remain, then a second use of an address for each one that is still left out.
func choose(sorted []*candidate) choice {
	regular := filter(sorted, func(c *candidate) bool { return !c.lastResort })
	if len(regular) == 0 {
		return choice{all: slices.Clone(sorted[:min(1, len(sorted))])}
	}
	chosen := match(filter(regular, func(c *candidate) bool { return c.labeled }))
	used := slotsOf(chosen)
	take := func(c *candidate) {
		chosen = append(chosen, c)
		used.add(c)
	}
	// RDMA pairs across subnets come second. When a port returns they may be proven first, and would displace a healthy rail.
	for _, crossing := range []bool{false, true} {
		free := filter(regular, func(c *candidate) bool {
			return (c.cost() == 0 || c.chosenSetup) && used.load(c) == 0 && (crossing || c.near || !c.rdma())
		})
		for _, c := range match(free) {
			take(c)
		}
	}
	for _, c := range regular {
		if used.load(c) == 0 {
			take(c)
		}
	}
	paired := len(chosen)
	for len(chosen) < MaxRails {
		i := slices.IndexFunc(regular, used.lacks)
		if i < 0 {
			break
		}
		regular = regular[i:]
		best, needy := regular[0], 0
		if used[best.ends[0].slot] > 0 {
			needy = 1
		}
		for _, c := range regular {
			if c.ends[needy].slot == best.ends[needy].slot && used.spreads(c, best) {
				best = c
			}
		}
		take(best)
	}
	return choice{chosen, paired}
}

// match returns a maximum matching of NICs. It starts greedily, and gives up a better edge only to gain one more path.
func match(edges []*candidate) []*candidate {
	at := make(map[int]*candidate)
	for _, c := range edges {
		if l, r := c.ends[0].nic, c.ends[1].nic; at[l] == nil && at[r] == nil {
			at[l], at[r] = c, c
		}
	}
	visited := make(map[int]bool)
	var augment func(l int) bool
	augment = func(l int) bool {
		if visited[l] {
			return false
		}
		visited[l] = true
		for _, c := range edges {
			if r := c.ends[1].nic; c.ends[0].nic == l && (at[r] == nil || augment(at[r].ends[0].nic)) {
				at[l], at[r] = c, c
				return true
			}
		}
		return false
	}
	for _, c := range edges {
		if l := c.ends[0].nic; at[l] == nil && augment(l) {
			clear(visited)
		}
	}
	return filter(edges, func(c *candidate) bool { return at[c.ends[0].nic] == c })
}

func filter(list []*candidate, keep func(*candidate) bool) []*candidate {
	return slices.DeleteFunc(slices.Clone(list), func(c *candidate) bool { return !keep(c) })
}
