package quorum

import "railyard/test/model/explore"

// setting says what a walk may contain.
type setting struct {
	name string
	// At first, the voters run and list each other. The members at the other addresses start at any time.
	addresses, voters uint8
	// last is the last version. The walk begins with version 1, or with 0 if there are no voters.
	last uint8
	// rivals bounds the ballots of one version.
	rivals uint8
	budget
	founding, views bool
}

// world is a setting under one mutation.
type world struct {
	setting
	mutation string
}

// The settings.
const (
	rivalsOfThree = iota
	delayed
	rivalsOfFour
	rivalsOfFive
	shrinking
	growing
	firstStart
	restartsAtFirst
	restartsOfFour
	restartsOfFive
	viewsAndRestart
	viewsAndVersions
	viewsOfFour
	viewsOfNewcomers
	viewsAndRestarts
)

var settings = [...]setting{
	rivalsOfThree: {name: "three and two rival ballots", addresses: 3, voters: 3, last: 2, rivals: 2, budget: budget{ballots: 2}},
	delayed: {name: "three, three ballots and a delayed signal", addresses: 3, voters: 3, last: 3, rivals: 3,
		budget: budget{ballots: 3, delays: 1}},
	rivalsOfFour: {name: "four and three ballots", addresses: 4, voters: 4, last: 3, rivals: 2, budget: budget{ballots: 3}},
	rivalsOfFive: {name: "five and two rival ballots", addresses: 5, voters: 5, last: 2, rivals: 2, budget: budget{ballots: 2}},
	shrinking:    {name: "five and two changes", addresses: 5, voters: 5, last: 3, rivals: 1, budget: budget{ballots: 2}},
	growing:      {name: "three, two newcomers and two changes", addresses: 5, voters: 3, last: 3, rivals: 1, budget: budget{ballots: 2}},
	firstStart:   {name: "five that start", addresses: 5, last: 1, rivals: 2, budget: budget{ballots: 2}, founding: true},
	restartsAtFirst: {name: "four that start, and a restart", addresses: 4, last: 1, rivals: 2,
		budget: budget{ballots: 2, exits: 1, restarts: 1}, founding: true},
	restartsOfFour: {name: "three, a newcomer, rival ballots and two restarts", addresses: 4, voters: 3, last: 2, rivals: 2,
		budget: budget{ballots: 2, exits: 2, restarts: 2}, founding: true},
	restartsOfFive: {name: "three, two newcomers and two restarts", addresses: 5, voters: 3, last: 2, rivals: 1,
		budget: budget{ballots: 1, exits: 2, restarts: 2}, founding: true},
	viewsAndRestart: {name: "views of three, a change and a restart", addresses: 3, voters: 3, last: 2, rivals: 1,
		budget: budget{ballots: 1, exits: 1, restarts: 1, removals: 2}, founding: true, views: true},
	viewsAndVersions: {name: "views of three and two changes", addresses: 3, voters: 3, last: 3, rivals: 1,
		budget: budget{ballots: 2, removals: 4}, founding: true, views: true},
	viewsOfFour: {name: "views of four and a change", addresses: 4, voters: 4, last: 2, rivals: 1,
		budget: budget{ballots: 1, removals: 3}, founding: true, views: true},
	viewsOfNewcomers: {name: "views of two, two newcomers, a removal and a restart", addresses: 4, voters: 2, last: 1,
		budget: budget{exits: 1, restarts: 1, removals: 1}, founding: true, views: true},
	viewsAndRestarts: {name: "views of two, two newcomers and two restarts", addresses: 4, voters: 2, last: 1,
		budget: budget{exits: 2, restarts: 2}, founding: true, views: true},
}

// The mutations. The last two leave the rule as it is, and drop an exception from a promise: their traces show the limits.
const (
	leaseIgnoresProposal    = "lease-ignores-the-proposal"
	grantBeforeMerge        = "grant-counts-before-the-merge"
	restartKeepsSeat        = "restart-keeps-its-seat"
	proposerIgnoresProposal = "proposer-ignores-earlier-proposal"
	voteBreaksPromise       = "vote-breaks-a-promise"
	eitherHalfWins          = "either-half-wins-a-tie"
	neitherHalfWins         = "neither-half-wins-a-tie"
	foundingIgnoresSeeds    = "founding-ignores-silent-seeds"
	foundingIgnoresVoters   = "founding-ignores-silent-voters"
	removalWithinLease      = "removal-within-a-lease"
	newcomerNeedsMajority   = "newcomer-needs-only-a-majority"
	removalBeforeDrop       = "removal-before-the-drop"
	noLimitOfFounding       = "founding-has-no-limit"
	noLimitOfViews          = "views-have-no-limit"
)

// Design has the model's settings and mutations.
var Design = explore.Design{
	Settings: names(),
	Mutations: []explore.Mutation{
		{Name: leaseIgnoresProposal, In: rivalsOfFive},
		{Name: grantBeforeMerge, In: rivalsOfFive},
		{Name: restartKeepsSeat, In: restartsOfFour, Long: true},
		{Name: proposerIgnoresProposal, In: rivalsOfThree},
		{Name: voteBreaksPromise, In: rivalsOfThree},
		{Name: eitherHalfWins, In: rivalsOfFour},
		{Name: neitherHalfWins, In: rivalsOfFour},
		{Name: foundingIgnoresSeeds, In: firstStart},
		{Name: foundingIgnoresVoters, In: restartsOfFive},
		{Name: removalWithinLease, In: viewsAndVersions},
		{Name: newcomerNeedsMajority, In: viewsOfNewcomers, Long: true},
		{Name: removalBeforeDrop, In: viewsAndRestart, Long: true},
		{Name: noLimitOfFounding, In: firstStart},
		{Name: noLimitOfViews, In: viewsAndRestarts, Long: true},
	},
	Explore: func(in int, mutation string, limit int) explore.Result {
		w := &world{settings[in], mutation}
		result := w.walk(limit, w.sorted)
		if result.Broken != "" {
			result.Trace = w.replay(result.Trace)
		}
		return result
	},
}

func names() (all []string) {
	for _, s := range settings {
		all = append(all, s.name)
	}
	return all
}

func (w *world) start() (s state) {
	voters := only(w.voters) - 1
	s.running, s.used = voters, voters
	if !w.founding { // then a member that has not started is like one that has had no signal
		s.running, s.used = only(w.addresses)-1, only(w.addresses)-1
	}
	for at := range voters.all() {
		s.decided[1] = list{voters, only(0)}
		s.members[at].signal = signal{version: 1, voters: s.decided[1]}
		if w.views {
			s.members[at].listed = voters &^ only(at)
		}
	}
	return s
}

func (w *world) walk(limit int, tidy func(state) state) explore.Result {
	return explore.Run(explore.Space[state]{Start: tidy(w.start()), Limit: limit, Broken: w.broken,
		Next: func(s *state, out emit) { w.next(s, func(a explore.Action, t state) { out(a, tidy(t)) }) },
		Done: func(*state) bool { return true }, // broken checks the progress of every side
	})
}

// replay rewrites a trace so that each member keeps its address, which sorted changes with every step.
func (w *world) replay(trace []explore.Action) (plain []explore.Action) {
	s := w.start()
	sorted := w.sorted(s)
	for _, step := range trace {
		from := sorted
		w.next(&from, func(a explore.Action, t state) {
			if a == step {
				sorted = w.sorted(t)
			}
		})
		from = s
		found := false
		w.next(&from, func(a explore.Action, t state) {
			if !found && w.alike(t, sorted) {
				found, s = true, t
				plain = append(plain, a)
			}
		})
	}
	return plain
}
