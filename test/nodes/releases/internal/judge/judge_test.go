package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

const ms, sec = time.Millisecond, time.Second

// sample is a program and a history that a test changes.
type sample struct {
	*program.Program
	*history.History
}

// newSample has node 1 send two messages to an actor on node 0, a second apart, and all goes well.
func newSample() sample {
	link := program.Node{Delay: ms, Rate: 1e9}
	s := sample{
		&program.Program{Scale: 1, Rails: 2, Nodes: []program.Node{link, link, link}, Targets: []program.Target{{}, {Control: true}},
			Flows: []program.Flow{{}}},
		&history.History{Nodes: make([]history.Node, 3), End: 200 * sec},
	}
	s.add(sec)
	s.add(2 * sec)
	return s
}

// add appends a message that is processed at once.
func (s sample) add(at time.Duration) *history.Message {
	s.Messages = append(s.Messages, history.Message{ID: len(s.Messages), Op: program.Post, Size: 100, From: 1, Sender: "flow", Actor: "a",
		Parent: history.None, Call: history.None, Offered: at, Returned: at + 1})
	m := &s.Messages[len(s.Messages)-1]
	deliver(m, at+2*ms)
	return m
}

func deliver(m *history.Message, at time.Duration) {
	m.Arrived, m.Started, m.Done, m.Receptions = at, at+1, at+2, 1
}

func (s sample) first() *history.Message  { return &s.Messages[0] }
func (s sample) second() *history.Message { return &s.Messages[1] }

// lose has the second message fail after its send has returned, and refuse has the send itself fail.
func (s sample) lose(at time.Duration) {
	m := s.second()
	m.Arrived, m.Started, m.Done, m.Receptions, m.Failed = 0, 0, 0, 0, at
}

func (s sample) refuse(at time.Duration) {
	s.lose(at)
	s.second().Returned = at + 1
}

func (s sample) shutDown(from, to time.Duration, result string) {
	s.Program.Nodes[1].Fate = program.Finishes
	s.History.Nodes[1] = history.Node{Leaving: from, Gone: to, Error: result}
}

func (s sample) cut(rail int, length time.Duration) {
	s.Outages = []program.Outage{{Nodes: []int{0}, Rail: rail, From: 1500 * ms, For: length}}
}

// backlog has a node's message take memory at another actor until the end.
func (s sample) backlog(from, size int) {
	m := s.add(2500 * ms)
	m.From, m.Actor, m.Size, m.Done = from, "stuck", size, 190*sec
}

// terminated adds the Terminated that follows the second message.
func (s sample) terminated(at time.Duration) *history.Message {
	m := s.add(2*sec + 2)
	m.Op, m.Parent, m.Returned = program.Notice, 1, 0
	deliver(m, at)
	return m
}

func (s sample) flush(completed time.Duration) {
	m := s.add(2*sec + 2)
	m.Op, m.Actor, m.Returned, m.Completed = program.Flush, "", 0, completed
	deliver(m, completed)
}

// waitingSend adds a send from node 0 that waits for a slow actor on node 2 from about the start.
func (s sample) waitingSend(parent int, until time.Duration) {
	for _, done := range []time.Duration{25 * sec, 50 * sec, until} {
		m := s.add(sec + 3*ms)
		m.From, m.To, m.Started, m.Done = 0, 2, done-ms, done
	}
	m := s.add(sec + 4*ms)
	m.From, m.To, m.Parent, m.Returned = 0, 2, parent, until
	deliver(m, until+ms)
}

// end ends node 0 between the two messages.
func (s sample) end(fate program.Fate) {
	s.Program.Nodes[0].Fate = fate
	s.History.Nodes[0] = history.Node{Leaving: 1500 * ms, Gone: 1500*ms + 1}
}

// put makes the second message a put that fails.
func (s sample) put(offered, failed time.Duration, unknown bool) {
	s.lose(failed)
	m := s.second()
	m.Op, m.Actor, m.Offered, m.Returned, m.Unknown = program.Put, "", offered, 0, unknown
}

// upload makes the second message an upload that its writer takes for done.
func (s sample) upload(how program.Announcement, passedOn bool) {
	s.Flows[0].Announce = how
	m := s.second()
	m.Op, m.Actor, m.Returned, m.Completed, m.Confirmed = program.Put, "", 0, m.Done, m.Done
	if passedOn {
		m.Read = m.Done
		next := s.add(m.Read)
		next.From, next.To, next.Parent = 0, 2, 1
	}
}

// sendAgain adds a send that fails.
func (s sample) sendAgain(offered, failed time.Duration) {
	m := s.add(offered)
	m.Arrived, m.Started, m.Done, m.Receptions, m.Failed, m.Returned = 0, 0, 0, 0, failed, failed+1
}

// leaveMailbox has node 0 shut down while its actor is stuck in the second message.
func (s sample) leaveMailbox(gone time.Duration, lost int, result string) {
	s.Program.Nodes[0].Fate = program.ShutsDown
	s.History.Nodes[0] = history.Node{Leaving: 3 * sec, Gone: gone, Lost: lost, Error: result}
	s.second().Done = 0
}

func TestEachBreachIsFoundAndEachCauseIsAllowed(t *testing.T) {
	for name, k := range map[string]struct {
		change func(sample)
		want   Fault
	}{
		"a mailbox is left in silence": {func(s sample) { s.leaveMailbox(10*sec, 1, "") }, Conceals},
		"it is left without a count":   {func(s sample) { s.leaveMailbox(10*sec, 0, "not handled") }, Vanishes},
		"it is left too soon":          {func(s sample) { s.leaveMailbox(4*sec, 1, "not handled") }, Abandons},
		"a stuck mailbox is reported":  {func(s sample) { s.leaveMailbox(10*sec, 1, "not handled") }, ""},
		"an open stream has an EOF":    {func(s sample) { s.second().EOF = 3 * sec }, Deceives},
		"all goes well":                {func(sample) {}, ""},
		"twice":                        {func(s sample) { s.first().Receptions = 2 }, Corrupts},
		"damaged":                      {func(s sample) { s.first().Damaged = true }, Corrupts},
		"out of order":                 {func(s sample) { deliver(s.first(), 3*sec) }, Corrupts},
		"silent loss": {func(s sample) {
			s.lose(0)
			s.cut(program.AllRails, 200*sec)
		}, Vanishes},
		"false not sent": {func(s sample) {
			s.second().Failed = 4 * sec
			s.end(program.ShutsDown)
		}, Corrupts},

		"refused at a slow actor": {func(s sample) {
			s.first().Done = 20 * sec
			s.refuse(7 * sec)
		}, GivesUp},
		"refused at a stuck actor": {func(s sample) {
			s.first().Done = 90 * sec
			s.refuse(32 * sec)
		}, ""},
		"refused too early": {func(s sample) {
			s.first().Done = 90 * sec
			s.refuse(7 * sec)
		}, GivesUp},
		"refused too late": {func(s sample) {
			s.first().Done = 90 * sec
			s.refuse(80 * sec)
		}, Hangs},
		"refused in an outage": {func(s sample) {
			s.cut(program.AllRails, 20*sec)
			s.refuse(7 * sec)
		}, GivesUp},
		"refused after SendWait": {func(s sample) {
			s.SendWait = 5 * sec
			s.first().Done = 20 * sec
			s.refuse(7 * sec)
		}, ""},
		"SendWait is ignored": {func(s sample) {
			s.SendWait = sec
			s.second().Returned = 7 * sec
		}, Hangs},
		"refused with room": {func(s sample) {
			s.second().Op = program.Async
			s.refuse(2*sec + 1)
		}, GivesUp},
		"refused by an old node": {func(s sample) {
			s.Program.Nodes[1].Old = true
			s.refuse(3 * sec)
		}, ""},
		"the receiver dies": {func(s sample) {
			s.History.Nodes[0].Leaving = 2 * sec
			s.lose(32 * sec)
		}, ""},

		"refused at an actor that waits in a send": {func(s sample) {
			s.first().Done = 61 * sec
			s.waitingSend(0, 60*sec)
			s.refuse(32 * sec)
		}, GivesUp},
		"refused soon after that send": {func(s sample) {
			s.first().Done = 80 * sec
			s.waitingSend(0, 60*sec)
			s.refuse(70 * sec)
		}, GivesUp},
		"refused at a hung actor whose node waits": {func(s sample) {
			s.first().Done = 150 * sec
			s.waitingSend(history.None, 60*sec)
			s.refuse(32 * sec)
		}, GivesUp},
		"refused when that wait is over": {func(s sample) {
			s.first().Done = 150 * sec
			s.waitingSend(history.None, 60*sec)
			s.refuse(62 * sec)
		}, ""},

		"no wait for the next process": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(5 * sec)
		}, GivesUp},
		"one wait for a dead peer": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(32 * sec)
		}, ""},
		"two waits for a dead peer": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(62 * sec)
		}, Clings},
		"a reply waits for a silent peer": {func(s sample) {
			s.end(program.Freezes)
			s.second().Op, s.second().Call = program.Reply, 0
			s.refuse(32 * sec)
		}, ""},
		"a reply waits for a peer that refuses": {func(s sample) {
			s.end(program.Crashes)
			s.second().Op, s.second().Call = program.Reply, 0
			s.refuse(32 * sec)
		}, Clings},
		"Shutdown waits for a peer that is long dead": {func(s sample) {
			s.end(program.Freezes)
			s.second().Offered, s.second().Returned = 60*sec, 60*sec+1
			s.lose(90 * sec)
			s.shutDown(61*sec, 90*sec+1, "lost")
		}, Lingers},

		"a dead peer is given up during the search": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(32 * sec)
			s.sendAgain(40*sec, 40*sec+1)
		}, ""},
		"a dead peer is waited for twice in one search": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(32 * sec)
			s.sendAgain(40*sec, 70*sec)
		}, Clings},
		"a dead peer is waited for after a long pause": {func(s sample) {
			s.end(program.Crashes)
			s.lose(32 * sec)
			s.sendAgain(100*sec, 130*sec)
		}, ""},
		"a dead peer is given up on old evidence": {func(s sample) {
			s.end(program.Crashes)
			s.lose(32 * sec)
			s.sendAgain(100*sec, 100*sec+1)
		}, GivesUp},
		"a dead peer holds up a sender again after a long pause": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(32 * sec)
			s.sendAgain(100*sec, 130*sec)
		}, Clings},
		"a dead peer that has held up a sender stays given up": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(32 * sec)
			s.sendAgain(100*sec, 100*sec+1)
		}, ""},
		"an unsent message does not wait for the next process": {func(s sample) {
			s.end(program.ShutsDown)
			s.History.Nodes[0].Back = 4 * sec
			s.lose(2*sec + ms)
		}, GivesUp},
		"a peer that has returned is given up": {func(s sample) {
			s.end(program.Freezes)
			s.History.Nodes[0].Back = 50 * sec
			s.refuse(32 * sec)
			s.sendAgain(51*sec, 51*sec+1)
		}, GivesUp},
		"Shutdown does not wait for a silent peer": {func(s sample) {
			s.end(program.Freezes)
			s.lose(5 * sec)
			s.shutDown(3*sec, 6*sec, "lost")
		}, Abandons},

		"an upload is passed on":     {func(s sample) { s.upload(program.ByNotification, true) }, ""},
		"an upload is not passed on": {func(s sample) { s.upload(program.ByCall, false) }, Deceives},
		"an upload is misread": {func(s sample) {
			s.upload(program.ByMessage, true)
			s.second().Misread = true
		}, Deceives},
		"an upload never gets through": {func(s sample) {
			s.upload(program.ByCall, false)
			s.second().Confirmed = 0
		}, GivesUp},
		"a put succeeds after the drain": {func(s sample) {
			s.upload(program.ByMessage, false)
			s.end(program.ShutsDown)
		}, Deceives},
		"a restart comes between a put and its message": {func(s sample) {
			s.upload(program.ByMessage, false)
			s.History.Nodes[0].Leaving = s.second().Completed
		}, ""},
		"a restart comes between a put and its notification": {func(s sample) {
			s.upload(program.ByNotification, false)
			s.History.Nodes[0].Leaving = s.second().Completed
		}, Deceives},

		"an arriving put is canceled": {func(s sample) {
			s.end(program.ShutsDown)
			s.put(1400*ms, 1501*ms, false)
		}, ""},
		"an arriving get is cut off": {func(s sample) {
			s.end(program.ShutsDown)
			s.put(1400*ms, 1501*ms, false)
			s.second().Op = program.Get
		}, CutsOff},
		"an arriving put is cut off": {func(s sample) {
			s.end(program.ShutsDown)
			s.put(1400*ms, 1501*ms, true)
		}, CutsOff},
		"a later put is refused": {func(s sample) {
			s.end(program.ShutsDown)
			s.put(1499*ms, 1501*ms, false)
		}, ""},
		"a later put has an unknown outcome": {func(s sample) {
			s.end(program.ShutsDown)
			s.put(1499*ms, 1501*ms, true)
		}, CutsOff},
		"Shutdown cuts off its own put": {func(s sample) {
			s.put(2*sec, 3*sec+1, true)
			s.shutDown(3*sec, 4*sec, "")
		}, CutsOff},
		"a call outlives Shutdown": {func(s sample) {
			s.second().Returned = 0
			s.shutDown(3*sec, 4*sec, "")
		}, Outlives},
		"DeadlineExceeded with time left": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(32 * sec)
			s.second().Deadline, s.second().Expired = 100*sec, true
		}, Misleads},
		"DeadlineExceeded at the deadline": {func(s sample) {
			s.end(program.Crashes)
			s.refuse(32 * sec)
			s.second().Deadline, s.second().Expired = 32*sec, true
		}, ""},

		"Shutdown waits": {func(s sample) {
			s.cut(program.AllRails, 9*sec)
			deliver(s.second(), 11*sec)
			s.shutDown(3*sec, 12*sec, "")
		}, ""},
		"Shutdown gives up": {func(s sample) {
			s.cut(program.AllRails, 9*sec)
			s.lose(5 * sec)
			s.shutDown(3*sec, 6*sec, "lost")
		}, Abandons},
		"Shutdown's context ends": {func(s sample) {
			s.Program.Nodes[1].Limit = sec
			s.lose(4 * sec)
			s.shutDown(3*sec, 4*sec+1, "lost")
		}, ""},
		"Shutdown hides a loss": {func(s sample) {
			s.History.Nodes[0].Leaving = 2 * sec
			s.lose(4 * sec)
			s.shutDown(3*sec, 5*sec, "")
		}, Conceals},
		"Shutdown invents a loss": {func(s sample) { s.shutDown(3*sec, 4*sec, "lost") }, Complains},
		"Shutdown lingers":        {func(s sample) { s.shutDown(3*sec, 33*sec, "") }, Lingers},

		"Terminated follows":     {func(s sample) { s.terminated(3 * sec) }, ""},
		"Terminated comes first": {func(s sample) { s.terminated(2*sec + ms) }, Overtakes},
		"Terminated passes at a stuck watcher": {func(s sample) {
			s.first().Done = 90 * sec
			deliver(s.second(), 91*sec)
			s.terminated(33 * sec)
		}, ""},
		"Terminated is posted first": {func(s sample) {
			s.terminated(3 * sec).Posted = 3 * sec
			s.second().Posted = 3*sec + 1
		}, Overtakes},
		"Flush waits": {func(s sample) { s.flush(3 * sec) }, ""},
		"Flush passes": {func(s sample) {
			deliver(s.second(), 4*sec)
			s.flush(3 * sec)
		}, Overtakes},
		"Flush sleeps": {func(s sample) { s.flush(9 * sec) }, Stalls},

		"late": {func(s sample) { deliver(s.second(), 12*sec) }, Stalls},
		"late in an outage": {func(s sample) {
			deliver(s.second(), 12*sec)
			s.cut(program.AllRails, 9*sec)
		}, ""},
		"late without one rail": {func(s sample) {
			deliver(s.second(), 12*sec)
			s.cut(0, 9*sec)
		}, Stalls},
		"late beside a stuck actor": {func(s sample) {
			deliver(s.second(), 12*sec)
			s.backlog(1, s.Window()/2)
		}, Stalls},
		"late in a full window": {func(s sample) {
			deliver(s.second(), 12*sec)
			s.backlog(1, s.Window()*3/4)
		}, ""},
		"late for its control actor": {func(s sample) {
			deliver(s.second(), 12*sec)
			s.second().Target = 1
			s.backlog(1, s.Window()*3/4)
		}, Stalls},
		"no turn": {func(s sample) {
			s.second().Size = program.MiB
			deliver(s.second(), 100*sec)
			for at := 2 * sec; at < 100*sec; at += sec {
				m := s.add(at)
				m.From, m.Size, m.Done = 2, 8*program.MiB, at+sec+3*ms
			}
		}, Starves},

		"senders do not wait": {func(s sample) {
			for range 12 {
				s.backlog(2, s.Window()/16)
			}
		}, Hoards},
		"the heap leaks": {func(s sample) { s.Heap = []history.HeapSample{{At: 60 * sec, Bytes: 20 * program.MiB}} }, Hoards},
	} {
		s := newSample()
		k.change(s)
		found, _ := Contract(s.Program, s.History, "v0.13.0")
		if k.want == "" {
			require.Empty(t, found, name)
			continue
		}
		require.NotEmpty(t, found, name)
		for _, f := range found {
			require.Equal(t, k.want, f.Fault, "%s: %s", name, f.Text)
		}
	}
}

func TestThroughputIsComparedForAWholeGroup(t *testing.T) {
	got, yardstick := newSample(), newSample()
	yardstick.first().Done, yardstick.second().Done = 2*sec, 11*sec
	got.first().Done, got.second().Done = 11*sec, 12*sec
	require.Empty(t, Throughput(got.Program, got.History, yardstick.History))
	got.second().Done = 20 * sec
	require.Len(t, Throughput(got.Program, got.History, yardstick.History), 1)
	got.first().Done, got.second().Done = 0, 0
	require.Len(t, Throughput(got.Program, got.History, yardstick.History), 1, "nothing was processed")
}

func TestAPastMayChangeNoFigure(t *testing.T) {
	usual := Figures{Processed: 360, Shutdown: 23 * sec}
	lossy := Figures{Processed: 360, Failed: 1, Shutdown: 23 * sec}
	require.Empty(t, Sameness([]Figures{{Processed: 359, Shutdown: 24 * sec}}, []Figures{usual}))
	require.Len(t, Sameness([]Figures{lossy, lossy}, []Figures{usual, usual}), 1)
	require.Len(t, Sameness([]Figures{{Processed: 360}}, []Figures{usual}), 1, "a Shutdown that gives up sooner")
	require.Empty(t, Sameness([]Figures{lossy}, []Figures{usual, lossy}), "a cell that has two results")
}
