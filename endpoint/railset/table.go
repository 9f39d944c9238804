package railset

import (
	"cmp"
	"slices"

	"railyard/rail/paths"
	"railyard/wire"
)

// table holds the rails and assigns their numbers.
//
// Invariant: list is sorted by number, and none of its numbers is stopping. Adding or removing a rail replaces list, so a loop over
// it may do either.
type table struct {
	list []*Rail
	// stopping marks the numbers of removed rails whose actors may still send messages.
	stopping [paths.MaxRails]bool
}

func (t *table) search(id wire.RailID) (int, bool) {
	return slices.BinarySearchFunc(t.list, id, func(r *Rail, id wire.RailID) int { return cmp.Compare(r.ID, id) })
}

// find returns the rail with a number, or nil.
func (t *table) find(id wire.RailID) *Rail {
	if i, found := t.search(id); found {
		return t.list[i]
	}
	return nil
}

func (t *table) count(matches func(*Rail) bool) (n int) {
	for _, r := range t.list {
		if matches(r) {
			n++
		}
	}
	return n
}

// free returns the lowest number that is available, if there is one.
func (t *table) free() (wire.RailID, bool) {
	for id := range wire.RailID(paths.MaxRails) {
		if !t.stopping[id] && t.find(id) == nil {
			return id, true
		}
	}
	return 0, false
}

func (t *table) add(r *Rail) {
	i, _ := t.search(r.ID)
	t.list = slices.Insert(slices.Clone(t.list), i, r)
}

// remove takes a rail out. Its number stays reserved until release.
func (t *table) remove(r *Rail) {
	t.list = slices.DeleteFunc(slices.Clone(t.list), func(other *Rail) bool { return other == r })
	t.stopping[r.ID] = true
}

// release frees the number of a removed rail, and reports whether no other rail is stopping.
func (t *table) release(id wire.RailID) bool {
	t.stopping[id] = false
	return !slices.Contains(t.stopping[:], true)
}

// removeAll takes all rails out and frees their numbers at once.
func (t *table) removeAll() { t.list = nil }

// byPath groups the rails by path, in order of their lowest numbers.
func (t *table) byPath() (groups [][]*Rail) {
	for _, r := range t.list {
		if i := slices.IndexFunc(groups, func(group []*Rail) bool { return group[0].Path == r.Path }); i >= 0 {
			groups[i] = append(groups[i], r)
		} else {
			groups = append(groups, []*Rail{r})
		}
	}
	return groups
}

// clone returns a copy that shares no rail with the table.
func (t *table) clone() table {
	c := table{list: make([]*Rail, len(t.list)), stopping: t.stopping}
	rails := make([]Rail, len(t.list))
	for i, r := range t.list {
		rails[i] = *r
		c.list[i] = &rails[i]
	}
	return c
}
