package traffic

// floatingAddress passes from each host to the next, starting with the second. It never returns, so a host's index tells whether a message
// has gone to a former owner.
const floatingAddress = "10.0.2.1:1"

func startFloating(w *world) {
	startAll(w)
	w.floatingOwner = w.hosts[1]
	w.after(w.between(0, 1200*ms), w.moveAddress)
}

// moveAddress takes the address from its owner. The first host learns of that some time before or after the next owner has it.
func (w *world) moveAddress() {
	former, client := w.floatingOwner, w.hosts[0].node
	if former.index+1 == len(w.hosts) {
		return
	}
	w.tracef("%s loses %s", former.node.name, floatingAddress)
	w.floatingOwner = nil
	w.totals.Moves++
	client.after(w.between(ms, 100*ms), func() {
		client.formerOwner = former.index
		if e := client.endpointTo(former); e != nil {
			client.lobby.Release(floatingAddress, e.outbox)
		}
	})
	w.after(w.between(0, 300*ms), func() {
		w.floatingOwner = w.hosts[former.index+1]
		w.after(w.between(100*ms, 1200*ms), w.moveAddress)
	})
}

// populateFloating has the first node send to the floating address, and to the same actors at its owners' own addresses.
func populateFloating(n *node) {
	w := n.w
	for _, a := range n.actors {
		a.pace = w.between(0, 10*ms)
	}
	if n.host.index > 0 {
		return
	}
	model := sender{n: n, addresses: []string{floatingAddress}, actors: 2, kinds: []sendKind{try, overflow, block},
		least: 8, most: 30 << 10, gap: pick(w, 10*ms, 200*ms), limit: promptly}
	for range 2 {
		s := model
		s.start()
	}
	for _, to := range w.hosts[1:] {
		s := model
		s.to, s.addresses, s.kinds, s.gap = to, to.addresses, []sendKind{try, block, flush}, 100*ms
		s.start()
	}
}
