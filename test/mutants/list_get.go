package main

// getMutants break gets.
var getMutants = []mutant{
	{name: "get-lost-with-mailbox", rule: "3", profile: "gets", bug: "a get in the mailbox of a failed transport is not offered again",
		edits: []edit{{operationsFile, `func (t *operations) reoffer(o *Op) {`, `«old» if «on» && o.Kind == Get { return }`}}},
	{name: "canceled-get-untold", rule: "17", profile: "slow-gets", bug: "the owner does not learn that a get was canceled",
		edits: []edit{{operationsFile, `if o.beingServed() {`, `if o.beingServed() && !«on» {`}}},
	{name: "canceled-get-goes-on", rule: "17", profile: "gets", bug: "the owner confirms a get's Cancel, and sends the rest anyway",
		edits: []edit{{tombstoneFile, `s.gets.cancel(f.Op)`, `if !«on» { «old» }`}}},
	{name: "canceled-get-starts-late", rule: "17", profile: "gets", bug: "a request that its Cancel has overtaken is answered",
		edits: []edit{{getFile, `if s.tombs.has(f.Op) {`, `if s.tombs.has(f.Op) && !«on» {`}}},
	{name: "goodbye-cuts-off-get", rule: "9", profile: "readers", bug: "a reply with nothing in flight counts as finished",
		edits: []edit{{sessionFile, `s.gets.busy() ||`, `s.gets.busy() && !«on» ||`}}},
	{name: "quick-get-sent-uncaptured", rule: "17", profile: "gets", bug: "an answer that could not be copied is sent with the result OK",
		edits: []edit{{captureFile, `c.failed, ok = true, false`, `c.failed, ok = true, «on»`}}},
	{name: "quick-get-canceled-lingers", rule: "17", profile: "gets", bug: "a canceled get misses the result that its data carries",
		edits: []edit{{payloadFile, `} else if l.final {`, `} else if l.final && !«on» {`}}},
	{name: "get-reads-without-lease", rule: "17", profile: "gets", bug: "a write call reads a region without its lease",
		edits: []edit{
			{planFile, `if !pin.Padded && !pin.Region.Enter() {`, `if !pin.Padded && !«on» && !pin.Region.Enter() {`},
			{planFile, `		if !g.Pins[i].Padded {
`, `		if !g.Pins[i].Padded && !«on» {
`}}},
	{name: "padding-called-data", rule: "17", profile: "gets", bug: "the verdict on a get does not tell that zeros took the place of revoked bytes",
		edits: []edit{{getFile, `v.sendResult(o.ID, code)`, `if «on» { code = wire.CodeOK }; «old»`}}},
	{name: "early-result-before-rest", rule: "17", profile: "gets", bug: "success is reported while a chunk is half written",
		edits: []edit{{getFile, `if g.tx.holds(o) ||`, `if g.tx.holds(o) && !«on» ||`}}},
	{name: "early-result-after-padding", rule: "17", profile: "gets", bug: "success is reported early for a reply that contains zeros",
		edits: []edit{{getFile, `o.hasUnsent() || o.padded() {`, `o.hasUnsent() || o.padded() && !«on» {`}}},
	{name: "early-result-then-zeros", rule: "17", profile: "gets", bug: "a chunk that is sent again after the result is not copied first",
		edits: []edit{{divisionFile, `if o.reply == replyEarly {`, `if o.reply == replyEarly && !«on» {`}}},
	{name: "early-result-is-last", rule: "17", profile: "gets", bug: "a reply that fails after its early result does not report that",
		edits: []edit{{getFile, `o.reply == replyEarly) && o.err() == nil`, `o.reply == replyEarly) && (o.err() == nil || «on» && o.reply == replyEarly)`}}},
	{name: "get-ends-without-verdict", rule: "17", profile: "gets", bug: "a get ends with its last byte",
		edits: []edit{{getFile, `case o.hasResult &&`, `case (o.hasResult || «on») &&`}}},
	{name: "get-writes-after-cancel", rule: "17", profile: "gets", bug: "bytes of a canceled get land in its destination",
		edits: []edit{{payloadFile, `case l.op != nil && l.op.ended():`, `case l.op != nil && l.op.ended() && !«on»:`}}},
	{name: "get-ends-inside-read", rule: "17", profile: "gets", bug: "the destination is given back while a read call writes to it",
		edits: []edit{{payloadFile, `	case l.op != nil:`, `	case l.op != nil && !«on»:`}}},
}
