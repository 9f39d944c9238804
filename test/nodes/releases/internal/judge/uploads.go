package judge

import (
	"slices"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// checkUploads checks that the application has used the right bytes of each upload that its writer took for done (principle 3), and
// that a writer which begins again gets there.
func (r *run) checkUploads() {
	last := make([]*history.Message, len(r.Flows))
	for _, put := range r.all {
		how := r.Flows[put.Flow].Announce
		if put.Op != program.Put || how == program.Unannounced {
			continue
		}
		last[put.Flow] = put
		switch {
		case put.Read != 0 && put.Failed != 0 && !put.Unknown && !r.afterExit(put):
			r.report(Corrupts, "%v was announced, although it failed as canceled: %s", put, put.Cause)
		case how == program.ByMessage && r.restartedBeforeMessage(put):
		case put.Misread:
			r.report(Deceives, "%v was announced by a %s, and the actor read bytes that nobody wrote at %v", put, how, put.Read)
		case put.Confirmed != 0 && !r.passedOn(put):
			r.report(Deceives, "%v was announced by a %s and taken for done at %v, but never passed on", put, how, put.Confirmed)
		}
	}
	for _, put := range last {
		if put != nil && put.Confirmed == 0 && r.h.Nodes[put.From].Leaving == 0 {
			r.report(GivesUp, "%v was the last attempt at an upload, and did not get through: %s", put, put.Cause)
		}
	}
}

// passedOn reports whether the next node has processed what the target made of an upload.
func (r *run) passedOn(put *history.Message) bool {
	return slices.ContainsFunc(r.byParent[put.ID], func(m *history.Message) bool { return m.From == put.To && m.Done != 0 })
}

// restartedBeforeMessage reports whether an upload has the accepted cost "A process can restart between a successful put and the message
// that announces it". The put must have succeeded during the drain. That lasts until each peer has confirmed that it has no open request,
// which on a slow link waits behind the bytes in flight.
func (r *run) restartedBeforeMessage(put *history.Message) bool {
	const inFlight = 128 * program.KiB
	leaving := r.h.Nodes[put.To].Leaving
	drained := r.drained(leaving) + r.roundTrips(pairOf(put)) + r.transfer(pair{program.Troubled, put.To}, inFlight)
	return leaving != 0 && (put.Read == 0 || put.Read > leaving) && put.Completed <= drained
}
