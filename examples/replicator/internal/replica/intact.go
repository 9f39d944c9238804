package replica

// A resync overwrites an image in place, so the image belongs to no position of any log until the resync ends. If the copy was whole
// before, it is still intact: State.Floor is a record that it shares with every primary that has resynced it since, and each byte is as
// of that record or of a write that followed it in one of their logs or its own.
//
// An intact copy stands for election at its floor. If it wins, no write after the floor was ever acknowledged or read, so its image is
// what any disk may hold after a crash: every acknowledged write, and parts of those in flight. This does not hold at LevelA, where a
// primary acknowledges alone, and the image could have a write without one that was flushed before it.

// floorAt returns the newest record that may have been acknowledged with this member's help when a resync begins, and whether the copy
// stays intact. The lower the floor, the more members can take over if the primary dies meanwhile.
func (m *Member) floorAt(item Item) (floor Position, intact bool) {
	own := m.standing(item.Epoch)
	if !own.Knows {
		return item.Floor, false
	}
	floor = own.Last
	if own.Whole {
		same := common(m.state.History, floor.Sequence, item.History, item.At.Sequence)
		if same > 0 || m.state.History.complete() && item.History.complete() {
			floor, intact = item.History.position(same), m.set.Level != LevelA
		}
	}
	if item.Floor.Before(floor) {
		floor = item.Floor
	}
	return floor, intact
}

// seal makes an intact copy whole once it has won an election. All that the image holds beyond the floor becomes the first record of
// the new epoch. That record is in no log, so every other member gets it by a resync.
func (m *Member) seal(epoch uint64) {
	s := &m.state
	first := Position{epoch, s.Floor.Sequence + 1}
	history, _ := s.History.until(s.Floor.Sequence).with(epoch, first.Sequence)
	if s.Rebuilt >= s.Floor.Sequence { // the store may not know of every hole made since the floor
		s.Rebuilt = first.Sequence
	}
	s.Whole, s.Intact = true, false
	m.wholeAt = m.restartLog(first, history)
}
