package member

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
	"railyard/rma"
)

// carryOut does what the replica.Member asks for, or has it done, but for puts. Owner: turn.
func (m *Member) carryOut(effect replica.Effect) {
	switch e := effect.(type) {
	case replica.Send:
		m.post(e.To, kindMessage, replica.Encode(e.Message))
	case replica.Put: // stepOnce has done it
	case replica.Spent:
		m.sources.spent(e.Data)
	case replica.Cancel:
		m.cancel(e.Stream)
	case replica.Register:
		m.register(e)
	case replica.Revoke:
		if s := m.staged[e.Stream]; s != nil {
			delete(m.staged, e.Stream)
			_ = s.region.Revoke() // nothing lands from here on; what is there can still be read by who has it
		}
	case replica.Append:
		data := e.Record.Data
		if e.From != (replica.Stream{}) {
			data = m.landed(e.From, e.Staged, int64(e.Record.Header.Data()))
		}
		m.disk.do(task{effect: e, data: data})
	case replica.Fill:
		m.disk.do(task{effect: e, data: m.landed(e.From, e.Staged, int64(m.cfg.Settings.Extent))})
	case replica.Admit:
		if l := m.links()[e.Peer]; e.Admitted {
			l.admitted.Store(l.endpoint)
		} else {
			l.admitted.Store(nil)
		}
	case replica.Forget:
		m.forgetting.Add(1)
		m.disk.do(task{effect: e})
	case replica.Save, replica.Check, replica.ReportData, replica.Load, replica.Inspect, replica.Merge, replica.Clear,
		replica.Grow, replica.ListData:
		m.disk.do(task{effect: e})
	case replica.Reserve:
		m.reserve(e.Size)
	case replica.ReadImage:
		m.operations.read(m, e)
	case replica.Answer:
		m.operations.answer(e)
	case replica.Probe:
		if verdict, ok := m.cfg.Clients.Probe(e); ok {
			if m.cfg.Clients.HasQuit(e.Token) {
				m.own = append(m.own, replica.Quit{Token: e.Token})
			}
			m.own = append(m.own, replica.Probed{Round: e.Round, Verdict: verdict})
		}
	case replica.Propose:
		m.propose(e.Command)
	}
}

// landed returns what a stream has brought, where it lies.
func (m *Member) landed(from replica.Stream, at, length int64) []byte {
	if s := m.staged[from]; s != nil {
		return s.memory[at : at+length]
	}
	return nil
}

// register makes the memory of a stream. Where that fails, the stream's other end asks again.
func (m *Member) register(e replica.Register) {
	memory := make([]byte, e.Size)
	region, err := m.cfg.Node.Register(memory, rma.RemoteWrite)
	if err != nil {
		m.cfg.Log.Error("cannot allocate staging memory", zap.Error(err))
		return
	}
	key, err := region.Key().MarshalBinary()
	if err != nil {
		m.cfg.Log.Error("cannot encode an RMA key", zap.Error(err))
		_ = region.Revoke()
		return
	}
	m.staged[e.Stream] = &staged{region, memory}
	m.own = append(m.own, replica.Registered{Stream: e.Stream, Key: key})
}

// put starts a put over all rails. Its item is the notification.
func (m *Member) put(p replica.Put) {
	stream := replica.Stream{Peer: p.To, Epoch: p.Item.Epoch, Number: p.Item.Stream}
	l := m.links()[p.To]
	var key rma.Key
	if l == nil || l.endpoint == nil || key.UnmarshalBinary(p.Key) != nil {
		m.own = append(m.own, replica.PutDone{Stream: stream, Item: p.Item.Number})
		return
	}
	pid := actor.NewPID(string(p.To), Mailbox)
	note := rma.Notify(pid, m.sealed(kindMessage, replica.Encode(p.Item)))
	op := l.endpoint.StartPut(key, uint64(p.Item.Staged), p.Data, note, rma.Unhurried()) // its end only frees memory
	m.sources.read(p.Data)
	l.add(&put{stream, p.Item.Number, p.Data, op})
}

// propose brings a command to whoever leads the council.
func (m *Member) propose(c replica.Command) {
	if m.cfg.Council.Leads() {
		m.proposals.add(proposal{m.cfg.Settings.Self, c})
		return
	}
	m.postJSON(m.cfg.Council.Leader(), kindCommand, c)
}

// agree has the council decide. Whatever becomes of it, the roster tells; who still wants it asks again.
func (m *Member) agree(c replica.Command) {
	if err := m.cfg.Council.Propose(c); err != nil {
		m.cfg.Log.Debug("Raft proposal failed", zap.Any("command", c), zap.Error(err))
	}
}
