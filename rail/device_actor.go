package rail

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
)

// This file: the devices actor, which tells whoever wants to know when a local card's carrier, or an address, comes or goes.

// linkRetry is how long the devices actor waits before it subscribes again.
const resubscribeDelay = 5 * time.Second

// LinkState is a NIC's carrier state, as a [LinkSource] reports it.
type LinkState struct {
	Device string
	Up     bool
	// Gone reports that the NIC was removed.
	Gone bool
}

// LinkSource reports the state of every NIC, and then each change of carrier or address. It returns nil when ctx ends, and an
// error if it cannot continue.
type LinkSource func(ctx context.Context, report func(LinkState)) error

// DevicesConfig is what the devices actor works with.
type DevicesConfig struct {
	// Track runs f in a goroutine that the node joins before its shutdown ends; required.
	Track func(f func())
	// Source is where changes come from; nil: netlink.
	Source LinkSource
	// Events gets a DeviceLink for each change; it and Logger may be nil.
	Events *Events
	Logger *zap.Logger
}

// To the devices actor, as pointers.
type (
	// WatchDevices subscribes PID to LinkChanged, until UnwatchDevices or its end.
	WatchDevices struct{ PID *actor.PID }
	// UnwatchDevices ends it.
	UnwatchDevices struct{ PID *actor.PID }
	// WatchCards makes PID the one that gets CardsChanged.
	WatchCards struct{ PID *actor.PID }
)

// CardsChanged means that the host's NICs or addresses may have changed, and should be listed again.
type CardsChanged struct{ late }

// LinkChanged tells subscribers that a NIC's carrier changed. Addresses are its last known ones. Short flaps may be missed.
type LinkChanged struct {
	Device    string
	Addresses []netip.Addr
	Up        bool
}

// From the devices actor's source and timer.
type (
	linkReported struct {
		owner     *devicesActor
		state     LinkState
		addresses []netip.Addr
	}
	sourceEnded struct {
		owner *devicesActor
		err   error
	}
	resubscribeDue struct{ owner *devicesActor }
)

// DevicesProps makes the devices actor, one a node. Without netlink it logs one line, and there are no hints.
func DevicesProps(cfg DevicesConfig) (*actor.Props, error) {
	if cfg.Track == nil {
		return nil, fmt.Errorf("%w: DevicesConfig.Track is required", ErrConfig)
	}
	if cfg.Source == nil {
		cfg.Source = hostLinks
	}
	if cfg.Logger == nil {
		cfg.Logger = zap.NewNop()
	}
	state := &devicesState{links: make(map[string]linkRecord)}
	return actor.PropsFromProducer(
		func() actor.Actor { return &devicesActor{cfg: &cfg, state: state, cancel: func() {}} },
		actor.WithDispatcher(actor.NewSynchronizedDispatcher(throughput)),
	), nil
}

// cards is what the actor knows, kept over its own restart.
type devicesState struct {
	links       map[string]linkRecord
	subscribers []*actor.PID
	nicWatcher  *actor.PID // nil: nobody
	// worked: the source has reported something, so that trying again makes sense.
	worked bool
}

type linkRecord struct {
	up bool
	// addresses are those it had last, has those of the latest report.
	addresses, current []netip.Addr
}

// devicesActor keeps the carrier of each card. Owner of the source's goroutine, which ends with it.
type devicesActor struct {
	cfg    *DevicesConfig
	state  *devicesState
	cancel context.CancelFunc
	timer  *time.Timer
}

// Receive implements actor.Actor.
func (d *devicesActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		d.subscribe(ctx)
	case *actor.Stopping, *actor.Restarting:
		d.cancel()
		if d.timer != nil {
			d.timer.Stop()
		}
	case *WatchCards:
		d.state.nicWatcher = m.PID
	case *WatchDevices:
		d.unsubscribe(m.PID)
		d.state.subscribers = append(d.state.subscribers, m.PID)
		ctx.Watch(m.PID)
	case *UnwatchDevices:
		d.unsubscribe(m.PID)
		ctx.Unwatch(m.PID)
	case *actor.Terminated:
		d.unsubscribe(m.Who)
	case *linkReported:
		if m.owner == d {
			d.onLinkReported(ctx, m)
		}
	case *sourceEnded:
		if m.owner == d {
			d.onSourceEnded(ctx, m.err)
		}
	case *resubscribeDue:
		if m.owner == d {
			d.subscribe(ctx)
		}
	}
}

func (d *devicesActor) unsubscribe(pid *actor.PID) {
	for i, s := range d.state.subscribers {
		if s.Equal(pid) {
			d.state.subscribers = append(d.state.subscribers[:i], d.state.subscribers[i+1:]...)
			return
		}
	}
}

// subscribe starts the source in a goroutine of its own.
func (d *devicesActor) subscribe(ctx actor.Context) {
	sourceCtx, cancel := context.WithCancel(context.Background())
	d.cancel = cancel
	root, self, source := ctx.ActorSystem().Root, ctx.Self(), d.cfg.Source
	d.cfg.Track(func() {
		err := source(sourceCtx, func(s LinkState) {
			if sourceCtx.Err() == nil {
				root.Send(self, &linkReported{owner: d, state: s, addresses: addressesOf(s.Device)})
			}
		})
		if sourceCtx.Err() == nil {
			root.Send(self, &sourceEnded{owner: d, err: err})
		}
	})
}

// seen tells the subscribers of a change. What is seen of a card first is no change.
func (d *devicesActor) onLinkReported(ctx actor.Context, m *linkReported) {
	d.state.worked = true
	old, known := d.state.links[m.state.Device]
	record := linkRecord{up: m.state.Up, addresses: m.addresses, current: m.addresses}
	if len(record.addresses) == 0 {
		record.addresses = old.addresses
	}
	d.state.links[m.state.Device] = record
	if m.state.Gone {
		delete(d.state.links, m.state.Device)
	}
	if f := d.state.nicWatcher; f != nil && (!known || m.state.Gone || old.up != record.up || !slices.Equal(old.current, record.current)) {
		ctx.Send(f, &CardsChanged{})
	}
	if !known || old.up == record.up {
		return
	}
	event := Event{Kind: DeviceLink, Local: m.state.Device}
	if !record.up {
		event.Cause = &SilenceError{Symptom: NoCarrier}
	}
	d.cfg.Logger.Info("NIC carrier changed", zap.String("device", m.state.Device), zap.Bool("up", record.up))
	d.cfg.Events.Publish(event)
	for _, s := range d.state.subscribers {
		ctx.Send(s, &LinkChanged{Device: m.state.Device, Addresses: record.addresses, Up: record.up})
	}
}

// ended: no more hints from this subscription. One that has worked is made again: the kernel ends it when
// it had to drop updates.
func (d *devicesActor) onSourceEnded(ctx actor.Context, err error) {
	d.cancel()
	if !d.state.worked {
		d.cfg.Logger.Warn("link monitoring unavailable; relying on heartbeats", zap.Error(err))
		return
	}
	d.cfg.Logger.Debug("link monitoring interrupted", zap.Error(err))
	root, self := ctx.ActorSystem().Root, ctx.Self()
	d.timer = time.AfterFunc(resubscribeDelay, func() { root.Send(self, &resubscribeDue{owner: d}) })
}

// addressesOf gives a card's addresses by its name; none where it is gone.
func addressesOf(device string) []netip.Addr {
	ifi, err := net.InterfaceByName(device)
	if err != nil {
		return nil
	}
	list, err := ifi.Addrs()
	if err != nil {
		return nil
	}
	var addresses []netip.Addr
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			addresses = append(addresses, p.Addr().Unmap())
		}
	}
	return addresses
}
