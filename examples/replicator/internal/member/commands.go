package member

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// resignTime bounds Resign: the other members may be stopping too.
const resignTime = 2 * time.Second

// Handover makes to the primary, or for "" the most suitable other member, and returns its name once it serves. Like all commands it
// works at any member.
func (m *Member) Handover(ctx context.Context, to replica.Name) (replica.Name, error) {
	j := &job{m: m}
	var from replica.Name
	arrived := func(at replica.Name) bool { return at == to || to == "" && from != "" && at != from }
	err := j.watch(ctx, func(r *report) (bool, error) {
		if arrived(r.Status.Primary) {
			return true, nil
		}
		from = r.Status.Primary
		j.show(Progress{Step: "handing over"})
		return false, j.prompt(ctx, r, request{Handover: &replica.Handover{To: to}})
	})
	return j.newest.Primary, err
}

// Resign passes on the roles of primary and council leader before a shutdown. It does nothing if the others are no majority.
func (m *Member) Resign(ctx context.Context) error {
	ctx, done := context.WithTimeout(ctx, resignTime)
	defer done()
	roster, others := m.cfg.Council.Roster(), 0
	for _, n := range roster.Members {
		if m.admits(n) {
			others++
		}
	}
	if others < roster.Quorum() {
		return nil
	}
	var err error
	if m.Status().Open {
		_, err = m.Handover(ctx, "")
	}
	return errors.Join(err, m.cfg.Council.Resign(ctx))
}

// Evict revokes the right of a connection to write, bars its node, and returns once none of its writes can land.
func (m *Member) Evict(ctx context.Context, e replica.Evict) error {
	j := &job{m: m}
	return j.watch(ctx, func(r *report) (bool, error) {
		s := &r.Status
		if slices.Contains(s.Revoked, e.Token) {
			return s.RevokedStored, nil
		}
		j.show(Progress{Step: "evicting"})
		return false, j.prompt(ctx, r, request{Evict: e.Token, EvictAt: e.Node, EvictNewest: e.Newest})
	})
}

// Admit lets a node take the writes of new connections again, after a client was evicted or replaced there.
func (m *Member) Admit(ctx context.Context, n replica.Name) error {
	j, barred := &job{m: m}, false
	return j.watch(ctx, func(r *report) (bool, error) {
		switch s := &r.Status; {
		case slices.Contains(s.Barred, n):
			barred = true
			j.show(Progress{Step: "admitting"})
			return false, j.prompt(ctx, r, request{Admit: n})
		case barred:
			return s.RevokedStored, nil
		case !slices.Contains(r.Roster.All(), n):
			return true, fmt.Errorf("%w: %q is not among the members %v", ErrRefused, n, r.Roster.All())
		default:
			return true, nil
		}
	})
}

// Add makes the node at address n a member, once it runs and has been resynced. That goes on if ctx ends; Remove calls it off.
func (m *Member) Add(ctx context.Context, n replica.Name, progress func(Progress)) error {
	return (&job{m: m, progress: progress}).add(ctx, replica.Reconfigure{Add: n})
}

// Remove takes a member or a joining node out of the volume, unless the rest would have no working majority.
func (m *Member) Remove(ctx context.Context, n replica.Name, progress func(Progress)) error {
	j := &job{m: m, progress: progress}
	if err := j.watch(ctx, func(r *report) (bool, error) { return j.checkMember(ctx, r, n) }); err != nil {
		return err
	}
	return j.remove(ctx, n, "")
}

// Replace adds next and then removes old, so that the number of copies never drops. Next must not be a member already, unless an
// interrupted Replace of old has added it.
func (m *Member) Replace(ctx context.Context, old, next replica.Name, progress func(Progress)) error {
	if old == next {
		return fmt.Errorf("%w: to replace only the disk of %s, start it on an empty data directory", ErrRefused, old)
	}
	j := &job{m: m, progress: progress}
	err := j.watch(ctx, func(r *report) (bool, error) {
		if done, err := j.checkMember(ctx, r, old); !done || err != nil {
			return done, err
		}
		if slices.Contains(r.Roster.Members, next) && !slices.Contains(r.Roster.Replacing, replica.Replacement{Old: old, New: next}) {
			return true, fmt.Errorf("%w: %s is a member already, so this would leave one copy fewer; if you want that, run "+
				"`replicator member remove %s`", ErrRefused, next, old)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if err := j.add(ctx, replica.Reconfigure{Add: next, Replaces: old}); err != nil {
		return err
	}
	return j.remove(ctx, old, next)
}

// checkMember refuses a node that is not in the roster. An interrupted removal may have left it with a vote, and the administrator will
// take the refusal as leave to stop it, so that waits until the votes are settled.
func (j *job) checkMember(ctx context.Context, r *report, n replica.Name) (done bool, err error) {
	switch {
	case slices.Contains(r.Roster.All(), n):
		return true, nil
	case !j.votesSettled(ctx, r):
		return false, nil
	}
	return true, fmt.Errorf("%w: %q is not among the members %v", ErrRefused, n, r.Roster.All())
}

// votesSettled reports whether each member that works has the Raft configuration of the report's roster. Asking the primary is not
// enough: if it fails, the others elect a leader by their own configurations, and may need the vote of a node that was removed.
func (j *job) votesSettled(ctx context.Context, r *report) bool {
	if r.Adjusting {
		return false
	}
	for _, n := range r.Roster.Members {
		if !r.peer(n).Running {
			continue
		}
		there, err := j.m.call(ctx, n, request{})
		stale := err != nil || there.Adjusting || there.Roster.Version < r.Roster.Version
		if stale && there.Status.DiskFault == "" {
			j.show(Progress{Step: fmt.Sprintf("waiting for %s to learn the new membership", n)})
			return false
		}
	}
	return true
}

func checkAddress(n replica.Name) error {
	host, port, _ := net.SplitHostPort(string(n))
	number, err := strconv.ParseUint(port, 10, 16)
	odd := strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r > '~' })
	if err != nil || number == 0 || host == "" || odd || net.ParseIP(host).IsUnspecified() || len(n) > math.MaxUint8 {
		return fmt.Errorf("%w: %q is not the HOST:PORT of a node's first rail", ErrRefused, n)
	}
	return nil
}

func (j *job) add(ctx context.Context, q replica.Reconfigure) error {
	n := q.Add
	if err := checkAddress(n); err != nil {
		return err
	}
	joining := false
	return j.watch(ctx, func(r *report) (bool, error) {
		p := r.peer(n)
		switch listed := slices.Contains(r.Roster.Joining, n); {
		case slices.Contains(r.Roster.Members, n):
			return j.votesSettled(ctx, r), nil
		case !listed && joining:
			return false, fmt.Errorf("%w: %s has been removed meanwhile", ErrRefused, n)
		case !listed:
			j.show(Progress{Step: fmt.Sprintf("adding %s", n)})
			return false, j.prompt(ctx, r, request{Reconfigure: &q})
		case p.Refusal.Code != "" && p.Refusal.Code != replica.WaitNotMember:
			return false, errors.Join(fmt.Errorf("%w: %s: %s", ErrRefused, p.Refusal.Reason, p.Refusal.Remedy), j.remove(ctx, n, ""))
		case p.Running:
			j.show(Progress{fmt.Sprintf("resyncing %s", n), max(0, p.Total-p.Left), p.Total})
		default:
			j.show(Progress{Step: fmt.Sprintf("waiting for %s: run `replicator serve --restored` there, on an empty directory", n)})
		}
		joining = true
		return false, nil
	})
}

// remove takes n out of the volume. If it has a successor, it does so only while that one is in sync.
func (j *job) remove(ctx context.Context, n, successor replica.Name) error {
	return j.watch(ctx, func(r *report) (bool, error) {
		listed := slices.Contains(r.Roster.All(), n)
		if listed && successor != "" && !r.Roster.Has(successor) {
			j.show(Progress{Step: fmt.Sprintf("waiting for %s to be in sync", successor)})
			return false, nil
		}
		j.show(Progress{Step: fmt.Sprintf("removing %s", n)})
		switch {
		case !listed:
			return j.votesSettled(ctx, r), nil
		case r.Status.Primary == n:
			return false, j.prompt(ctx, r, request{Handover: &replica.Handover{}})
		}
		return false, j.prompt(ctx, r, request{Reconfigure: &replica.Reconfigure{Remove: n}})
	})
}

// Grow enlarges the volume to size bytes, if every running member can allocate the space. The others grow when they return.
func (m *Member) Grow(ctx context.Context, size uint64, progress func(Progress)) error {
	if size == 0 || size > math.MaxInt64 || size%m.cfg.Settings.Extent != 0 {
		return fmt.Errorf("%w: the size must be a positive multiple of %d bytes, not %d", ErrRefused, m.cfg.Settings.Extent, size)
	}
	j := &job{m: m, progress: progress}
	return j.watch(ctx, func(r *report) (bool, error) {
		agreed := max(r.Size, r.Roster.Size)
		if size < agreed {
			return false, fmt.Errorf("%w: a volume of %d bytes cannot shrink", ErrRefused, agreed)
		}
		var q request
		if size > agreed {
			q.Room = size
		}
		p, silent := Progress{Step: "growing"}, false
		for _, n := range r.Roster.All() {
			there, err := m.call(ctx, n, q)
			if there.Refusal != "" && m.cfg.Council.Roster().Size < size && there.Roster.Size < size {
				return false, fmt.Errorf("%w: %s: %s", ErrRefused, n, there.Refusal)
			}
			if err != nil {
				silent = silent || n == r.Status.Primary || r.peer(n).Running
				continue
			}
			if p.Total++; there.Size >= size {
				p.Done++
			}
		}
		j.show(p)
		if silent || size == agreed {
			return !silent && p.Done == p.Total, nil
		}
		return false, j.prompt(ctx, r, request{Reconfigure: &replica.Reconfigure{Size: size}})
	})
}

// Comparison is the result of Compare.
type Comparison struct {
	Extents       int        // of the volume
	Unrecoverable int        // extents with a block of which no compared member has a good copy
	Members       []Compared // the primary first
}

// Compared is one member's part in a Comparison.
type Compared struct {
	Name     replica.Name
	Complete bool // false: it was unreachable or being resynced, or there was no other copy to compare it with
	Repaired int  // extents that were damaged or differed
}

// Compare checks every member's copy against the primary's, and repairs what differs. It starts over if the primary changes, and
// stops when ctx ends.
func (m *Member) Compare(ctx context.Context, progress func(Progress)) (Comparison, error) {
	j := &job{m: m, progress: progress}
	var c Comparison
	var epoch uint64 // in which it has begun
	began := time.Now()
	err := j.watch(ctx, func(r *report) (bool, error) {
		s := &r.Status
		if s.Epoch != epoch {
			j.show(Progress{Step: "starting"})
			connecting := slices.ContainsFunc(s.Peers, func(p replica.PeerStatus) bool { return p.InSync && !p.Running })
			if connecting && time.Since(began) < insistFor {
				return false, nil
			}
			if reply, _ := m.call(ctx, s.Primary, request{Epoch: s.Epoch, Verify: true}); reply.Begun {
				epoch = s.Epoch
			}
			return false, nil
		}
		c = Comparison{int(r.Size / m.cfg.Settings.Extent), s.Damaged, []Compared{{s.Primary, false, s.Repaired}}}
		left, total := 0, 0
		for _, p := range s.Peers {
			c.Members = append(c.Members, Compared{p.Name, p.Verified, p.Repaired})
			c.Members[0].Complete = c.Members[0].Complete || p.Verified
			if !p.Filling {
				left, total = left+p.Left, total+p.Total
			}
		}
		j.show(Progress{"comparing", max(0, total-left), total})
		return !s.Verifying, nil
	})
	if ctx.Err() != nil && epoch != 0 {
		_, _ = m.call(m.ctx, j.newest.Primary, request{Epoch: epoch, StopVerify: true}) // if this is lost, it merely runs to its end
	}
	return c, err
}
