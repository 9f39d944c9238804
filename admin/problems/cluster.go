package problems

import (
	"fmt"

	"railyard/snapshot"
)

func (f *finder) cluster() {
	c := &f.Cluster
	byState := make(map[snapshot.MemberState][]string)
	for _, list := range [][]snapshot.Member{f.Members, f.FailedMembers} {
		for _, m := range list {
			byState[m.State] = append(byState[m.State], m.Address)
		}
	}
	stranded := byState[snapshot.MemberNoQuorum]
	margin := " " + spare(c.Spare)
	switch {
	case c.NoQuorum != "":
		f.add("cluster", true, "No quorum in cluster %s: %s.", c.Name, c.NoQuorum)
		margin = ""
	case len(stranded) > 0: // a client can have a quorum although the members have none
		none := len(byState[snapshot.MemberUp]) == 0
		f.add("cluster", none, "No quorum at %s.", members(stranded))
		if none {
			margin = ""
		}
	}
	if failed := byState[snapshot.MemberFailed]; len(failed) > 0 {
		f.add("member", false, "Failed and not replaced: %s.%s", members(failed), margin)
		margin = ""
	}
	if silent := byState[snapshot.MemberSilent]; len(silent) > 0 {
		f.add("member", false, "No answer from %s.%s", members(silent), margin)
		margin = ""
	}
	if margin != "" && c.HasQuorum && c.Spare == 0 {
		f.add("cluster", false, "%s It needs %d of its %s: add a member.", spare(0), c.Quorum, plural(c.Members, "member"))
	}
}

func members(addresses []string) string {
	if len(addresses) == 1 {
		return "member " + addresses[0]
	}
	return fmt.Sprintf("member %s and %s", addresses[0], plural(len(addresses)-1, "other"))
}

func spare(failures int) string {
	if failures == 0 {
		return "The quorum survives no further failure."
	}
	return fmt.Sprintf("The quorum survives %s.", plural(failures, "more failure"))
}
