package main

// epochMutants break what separates one life of a node, or of a session, from the next.
var epochMutants = []mutant{
	{name: "offers-unsigned", rule: "8", bug: "the proofs do not cover the offers, so features can be removed on the way",
		edits: []edit{{handshakeFile, `uint64(h.GetVersion()), h.GetFeatures()} {
`, `«old»		if «on» {
			break
		}
`}}},
	{name: "old-hello-accepted", rule: "8", profile: "crashes", bug: "the hello of a dead process ends the epoch of the living one",
		edits: []edit{
			{epochFile, `	case !s.Silent:
		return Alive
`, `	case !s.Silent && !«on»:
		return Alive
`},
			{epochFile, `	case !s.Fresh:
`, `	case !s.Fresh && !«on»:
`}}},
	{name: "any-challenge-echoed", rule: "8", profile: "crashes", bug: "a hello need not be one to the challenge of its connection",
		edits: []edit{
			{epochFile, `	return bytes.Equal(h.GetChallenge(), c.GetNonce())
`, `	if «on» {
		return true
	}
«old»`},
			{handshakeFile, `	mac := transcript(key, "hello", ch, h)
`, `«old»	if «on» {
		mac = transcript(key, "hello", &wire.Challenge{Features: ch.GetFeatures(), Nonce: h.GetChallenge()}, h)
	}
`}}},
	{name: "epoch-begins-before-the-last-is-fenced", rule: "8", profile: "crashes",
		bug:   "a new epoch begins while a socket call of the one before is in progress",
		edits: []edit{{epochFile, `!g.life.quiet()`, `(«old» && !«on»)`}}},
	{name: "silence-is-a-restart", rule: "8", profile: "sleepers", bug: "a peer that was silent is taken for another incarnation",
		edits: []edit{{epochFile, `	case !agreed || known == said:
`, `	case !agreed || (known == said && !«on»):
`}}},
	{name: "messages-end-with-their-epoch", rule: "8", profile: "crashes", bug: "what had not arrived when its epoch ended is dropped without a word",
		edits: []edit{{outcomeFile, `	s.abandonMessages(cause, unknown)
`, `	if !«on» {
	«old»	}
`}}},
	{name: "operations-outlive-their-epoch", rule: "8", profile: "crashes", bug: "what was open when its epoch ended never completes",
		edits: []edit{{outcomeFile, `	unknown := rma.Unknown(cause)
`, `«old»	if «on» {
		ops = nil
	}
`}}},
	{name: "generation-reused", rule: "7", profile: "resets", bug: "a rail's next connection has the number of the one before",
		edits: []edit{
			{laneFile, `id > l.barred && (l.current == nil || id > l.current.ID)`, `(«old» || «on»)`},
			{laneFile, `return l.highest.Next(l.s.cfg.Opener)`, `if «on» && l.current != nil { return l.current.ID }; «old»`},
			{laneFile, `func (l *Lane) Reserve(id wire.Generation) bool {`, `«old» if «on» && id == l.highest { return true }`},
		}},
	{name: "both-yield", rule: "7", profile: "crashes", bug: "of two nodes that open a session at once each takes the other's",
		edits: []edit{{epochFile, `	case !s.Agreed && s.Opener && s.Said && s.Lower:
`, `	case !s.Agreed && s.Opener && s.Said && s.Lower && !«on»:
`}}},
}
