package wire

import "strings"

// GroupHostSuffix ends the id of a group's host, the parent of a member.
const GroupHostSuffix = "$group"

// IsGroupHost reports whether an id is that of a group's host. Calls to it are the group's protocol, and stay open for as long as a
// broadcast takes.
func IsGroupHost(id string) bool { return strings.HasSuffix(id, GroupHostSuffix) }
