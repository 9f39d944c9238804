package member

import (
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
)

const (
	logAfter = 2 * time.Second // shorter waits are part of every start and failover
	logAgain = 5 * time.Minute
)

// status adds the council's reasons for waiting to those of the protocol. Owner: turn.
func (m *Member) status() replica.Status {
	s, health := m.core.Status(), m.cfg.Council.Health()
	if !errors.Is(health.Damage, m.logDamage) {
		m.logDamage = health.Damage
		warnOfDamage(m.cfg.Log, health.Damage)
	}
	explained := slices.ContainsFunc(s.Waiting, func(w replica.Wait) bool {
		return w.Code != replica.WaitPeer && w.Code != replica.WaitResync && w.Code != replica.WaitDamage && w.Code != replica.WaitDegraded
	})
	if health.Disk != nil {
		s.Waiting = append(s.Waiting, replica.Wait{Code: replica.WaitDisk,
			Reason: "a change of primary may fail, because the Raft log cannot be written: " + health.Disk.Error(),
			Remedy: "free space on the file system of the data directory, or repair it; no restart is needed"})
	}
	if !explained && m.cfg.Council.Leader() == "" {
		w := replica.Wait{Code: replica.WaitCouncil, Reason: "no Raft leader: an election needs a majority with an intact council.db",
			Remedy: "start the other members and check `replicator status` there; if a majority has lost council.db for good, " +
				"restart the node with the newest data with `replicator serve --force-survivor`"}
		if health.Abstains {
			w.Reason += ", and this member has yet to fetch its own"
		}
		s.Waiting = append(s.Waiting, w)
	}
	return s
}

// warnOfDamage logs why the Raft log was set aside, if it was.
func warnOfDamage(log *zap.Logger, damage error) {
	if damage != nil {
		log.Warn("the Raft log will be fetched from the other members", zap.Error(damage))
	}
}

// waitLog logs the waits that last, and their end. Owner: turn.
type waitLog map[replica.Wait]loggedWait

type loggedWait struct {
	due    time.Duration
	logged bool
}

func (l waitLog) update(log *zap.Logger, now time.Duration, waits []replica.Wait) {
	for w, entry := range l {
		if slices.Contains(waits, w) {
			continue
		}
		if delete(l, w); entry.logged {
			log.Info("no longer waiting", zap.String("code", w.Code))
		}
	}
	for _, w := range waits {
		if entry, known := l[w]; !known {
			l[w] = loggedWait{due: now + logAfter}
		} else if now >= entry.due {
			l[w] = loggedWait{now + logAgain, true}
			log.Warn("waiting", zap.String("code", w.Code), zap.String("reason", w.Reason), zap.String("remedy", w.Remedy))
		}
	}
}
