package group

import (
	"cmp"
	"time"
)

const (
	// A link is slow once it has fallen behind slowShare of the origin's rate by minPatience's worth of data. Each change of source stalls
	// the nodes behind it, so a brief dip must not cause one.
	slowShare   = 0.7
	minPatience = 250 * time.Millisecond
	minSlack    = 2 * time.Millisecond
	// maxStalls is how often in a row a node may get nothing from its peers before it turns to the origin.
	maxStalls = 3
	// maxLags is how many slow links in a row a node may blame on its sources.
	maxLags = 3
)

// observe records the progress that a member has reported, and judges the link to its node.
func (p *plan) observe(in *incarnation, have int) {
	r := p.find(in)
	if r == nil || r.have == p.size && have == p.size {
		return
	}
	now := time.Now()
	gained := max(have-r.have, 0)
	elapsed := now.Sub(r.seen)
	r.have = have
	r.seen = now
	readers := p.readers(r)
	available := p.size
	if r.source == nil {
		p.measure(gained, readers, r, now)
	} else {
		available = r.source.have
	}
	share := max(p.origin.rate, 1) / float64(readers)
	if have >= available { // it takes all that there is
		r.lag = 0
	} else {
		r.lag = max(r.lag+slowShare*elapsed.Seconds()-float64(gained)/share, 0)
	}
	p.judge(r, share, now)
}

// readers returns the number of nodes that have shared r's source since its last report, including r.
func (p *plan) readers(r *relay) (n int) {
	for _, other := range p.order {
		if other.source == r.source && (other.have < p.size || other == r || r.have == p.size) {
			n++
		}
	}
	return n
}

// judge blames or acquits the link to a node, if there is enough evidence. The link should carry share bytes per second.
func (p *plan) judge(r *relay, share float64, now time.Time) {
	patience := p.patience.Seconds()
	if r.lag > patience+min(2*usualPiece/share, 1) { // progress shows a piece at a time
		p.blame(r, now)
		return
	}
	if r.source == nil && r != p.order[0] { // a fast link from the origin does not show that it can reach its peers
		return
	}
	source := cmp.Or(r.source, &relay{have: p.size, prompt: true})
	lasted := now.Sub(r.since).Seconds()
	due := float64(r.have-r.base) / share
	// Polls are too rare to judge a short copy, but its end shows whether the link has delayed it.
	finished := r.have == p.size && source.prompt
	delay := min(lasted-due, now.Sub(source.seen).Seconds())
	allowed := (p.slack + 8*p.roundTrip).Seconds() + due*(1-slowShare)
	late := due < 4*patience && delay > allowed
	keepsUp := lasted > patience && due > slowShare*lasted
	switch {
	case finished && late && source.have == p.size:
		p.slack = min(p.slack+p.slack/8, minPatience)
		p.blame(r, now)
	case finished && !late || keepsUp:
		r.acquit(source)
	}
}

// acquit records that the link from source is fast.
func (r *relay) acquit(source *relay) {
	r.prompt = true
	r.lags = 0
	r.stalls = 0
	r.accused = nil
	source.standing = fast
	source.complaints = 0
}

// resetLink starts a new period in which the link to a node is judged.
func (r *relay) resetLink(now time.Time) {
	r.base = r.have
	r.since = now
	r.lag = 0
}

// blame moves one end of a slow link. The receiver is at fault if the source that it has accused before has turned out to be fast, or if it
// keeps lagging. Until then it tries another source, and a source is at fault once two receivers have complained.
func (p *plan) blame(r *relay, now time.Time) {
	source := r.source
	last := r == p.order[len(p.order)-1]
	stalled := r.have == r.base
	r.resetLink(now)
	r.lags++
	if !last {
		p.patience += p.patience / 16
	}
	if source == nil {
		p.origin.rate /= 2 // the origin may have become slower
		p.move(r, slow)
		return
	}
	if stalled {
		r.stalls++
	} else {
		r.stalls = 0
	}
	accused := p.at(r.accused)
	if r.stalls > 1 || r.lags > maxLags || accused != nil && accused.complaints == 0 {
		p.move(r, slow)
		return
	}
	p.move(r, suspect)
	r.accused = source.session
	source.complaints++
	if source.complaints%2 == 0 {
		p.move(source, slow)
	} else if last { // no other receiver would show whether it is fast
		p.move(source, max(source.standing, suspect))
	}
}
