package endpoint

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"railyard/endpoint/internal/locate"
	"railyard/internal/hostapi"
	"railyard/internal/outbound"
	"railyard/rma"
	"railyard/wire"
)

// This file finds out whether a peer's process has exited: it has said goodbye, or all its addresses refuse connections.

// exitInterval is the pause between two checks of whether a silent peer refuses connections.
const exitInterval = 200 * time.Millisecond

var errExited = fmt.Errorf("the peer's process seems to have exited (%w): %w", locate.ErrAllRefused,
	join(rma.ErrNoRoute, rma.ErrEndpointDown))

// exitWatch is what an endpoint knows of that.
type exitWatch struct {
	wanted   atomic.Bool // a shutdown or a caller has asked for checks; Config.EndOnRefusal always does
	left     atomic.Bool // the peer has said goodbye
	running  atomic.Bool
	refusing atomic.Bool // the latest check of this silence was refused
}

func (w *exitWatch) want()                 { w.wanted.Store(true) }
func (w *exitWatch) noteGoodbye()          { w.left.Store(true) }
func (w *exitWatch) checked(refusing bool) { w.refusing.Store(refusing) }

// begin reports whether the caller may run the checks. It then calls end when the silence is over.
func (w *exitWatch) begin() bool { return w.running.CompareAndSwap(false, true) }

func (w *exitWatch) end() {
	w.refusing.Store(false)
	w.running.Store(false)
}

// wantExitWatch has the peer checked whenever it is silent.
func (e *Endpoint) wantExitWatch() {
	e.exit.want()
	e.watchForExit()
}

// watchForExit checks a silent peer, if that is wanted. With Config.EndOnRefusal, a refusal ends the endpoint.
func (e *Endpoint) watchForExit() {
	ends := e.m.cfg.EndOnRefusal
	if !ends && !e.exit.wanted.Load() || !e.silent() || !e.exit.begin() {
		return
	}
	e.m.track(func() {
		if ends {
			e.sleepUntil(e.m.now() + exitInterval)
		}
		for e.silent() {
			_, err := e.findPeer(e.address)
			refusing := errors.Is(err, locate.ErrAllRefused) && e.silent()
			if refusing && ends {
				e.end(fmt.Errorf("every address of %s refuses connections (Config.EndOnRefusal): %w",
					e.address, join(rma.ErrEndpointDown, err)))
			}
			e.inspect(func() { e.exit.checked(refusing) }) // the unlock evaluates the conditions
			if !e.sleepUntil(e.m.now() + exitInterval) {
				return
			}
		}
		e.exit.end()
		e.watchForExit() // it may have fallen silent again while the flag was still set
	})
}

// CheckExit implements hostapi.Endpoint.
func (h hostView) CheckExit(ctx context.Context) error {
	e := h.e
	if !e.silent() {
		return nil
	}
	e.wantExitWatch()
	until := e.m.now() + exitInterval
	err := e.waitUntil(ctx, func(now time.Duration) (bool, time.Duration) {
		return !e.s.Silent() || e.exit.refusing.Load() || now >= until, until
	})
	if err == nil && e.exit.refusing.Load() && e.silent() {
		return errExited
	}
	return err
}

// maxGoodbyes bounds the table of goodbyes. Beyond it, an arbitrary entry makes room.
const maxGoodbyes = 1024

// goodbyes holds the peers whose last session has ended with their goodbye. Such a process has usually exited, but a node also says
// goodbye to a member that its cluster has removed.
type goodbyes struct {
	mu        sync.Mutex
	byAddress map[string]wire.NodeID
}

// note records how a session has ended.
func (g *goodbyes) note(address string, process wire.NodeID, goodbye bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.byAddress, address)
	if !goodbye {
		return
	}
	if g.byAddress == nil {
		g.byAddress = make(map[string]wire.NodeID)
	}
	for other := range g.byAddress {
		if len(g.byAddress) < maxGoodbyes {
			break
		}
		delete(g.byAddress, other)
	}
	g.byAddress[address] = process
}

func (g *goodbyes) from(address string) (process wire.NodeID, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	process, ok = g.byAddress[address]
	return process, ok
}

func init() {
	hostapi.SaidGoodbye = func(m outbound.Owner, address string, process wire.NodeID) bool {
		last, ok := m.(*Manager).goodbyes.from(address)
		return ok && last == process
	}
}
