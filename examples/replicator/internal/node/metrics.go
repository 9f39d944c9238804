package node

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

// volume is a node as Prometheus sees it.
type volume struct{ n *Node }

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("replicator_"+name, help, labels, nil)
}

var (
	descPrimary = describe("primary", "1 if this node is the serving primary.")
	descWhole   = describe("whole", "1 if this node's image is complete, 0 while it is resyncing.")
	descEpoch   = describe("epoch", "Current epoch, which increases with each new primary.")
	descRecords = describe("records_total", "Sequence number of the last record in this node's log.")
	descInSync  = describe("in_sync_members", "Members that are in sync, as known to this node.")
	descDiffers = describe("differing_extents_total", "Mismatched extents found by verification since this node became primary.")
	descBehind  = describe("member_behind_records", "Records not yet on a member's disk. Reported by the primary.", "member")
	descFill    = describe("member_fill_extents", "Extents of 64 KiB left to resync to a member. Reported by the primary.", "member")

	descMembers  = describe("members", "Members of the volume, which is the intended number of copies.")
	descDegraded = describe("member_degraded", "1 if a member's copy is missing or lags, as known to this node.", "member")
	descDisk     = describe("disk_failed", "1 if this node's disk hangs, returns errors or is much slower than the others.")
	descDamaged  = describe("damaged_extents", "Extents of this node's copy with blocks that have not been repaired yet.")
	descUnzeroed = describe("unzeroed_bytes", "Trimmed bytes for which this node's image file still has the old data.")
)

// Describe implements prometheus.Collector.
func (volume) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		descPrimary, descWhole, descEpoch, descRecords, descInSync, descDiffers, descBehind, descFill,
		descMembers, descDegraded, descDisk, descDamaged, descUnzeroed,
	} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (v volume) Collect(to chan<- prometheus.Metric) {
	s := v.n.Status()
	say := func(d *prometheus.Desc, kind prometheus.ValueType, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, kind, value, labels...)
	}
	yes := map[bool]float64{true: 1}
	say(descPrimary, prometheus.GaugeValue, yes[s.Open])
	say(descWhole, prometheus.GaugeValue, yes[s.Whole])
	say(descEpoch, prometheus.GaugeValue, float64(s.Epoch))
	say(descRecords, prometheus.CounterValue, float64(s.Last.Sequence))
	say(descInSync, prometheus.GaugeValue, float64(len(s.Roster.InSync)))
	say(descMembers, prometheus.GaugeValue, float64(len(s.Roster.Members)))
	say(descDisk, prometheus.GaugeValue, yes[s.DiskFault != ""])
	say(descDamaged, prometheus.GaugeValue, float64(s.Damaged))
	say(descUnzeroed, prometheus.GaugeValue, float64(s.Unzeroed))
	for _, name := range s.Roster.Members {
		say(descDegraded, prometheus.GaugeValue, yes[slices.Contains(s.Degraded, name)], string(name))
	}
	if !s.Open {
		return
	}
	say(descDiffers, prometheus.CounterValue, float64(s.Differs))
	for _, p := range s.Peers {
		say(descBehind, prometheus.GaugeValue, float64(p.Behind), string(p.Name))
		say(descFill, prometheus.GaugeValue, float64(p.Left), string(p.Name))
	}
}
