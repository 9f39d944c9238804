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

	"railyard/rail/nic"
)

// resubscribeDelay is how long the devices actor waits after its source has failed.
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

// DevicesConfig configures the devices actor, which reports changes of the local NICs' carriers and addresses.
//
// Plumbing: applications do not need it.
type DevicesConfig struct {
	// Track runs f in a goroutine that the node's shutdown waits for. It is required.
	Track func(f func())
	// Source reports the changes. The default is netlink on Linux, and polling elsewhere.
	Source LinkSource
	// Events gets a DeviceLink for each change; it and Logger may be nil.
	Events *Events
	Logger *zap.Logger
}

// To the devices actor, as pointers.
type (
	// WatchDevices subscribes PID to LinkChanged, until UnwatchDevices or until it stops.
	//
	// Plumbing: applications do not need it.
	WatchDevices struct{ PID *actor.PID }
	// UnwatchDevices ends a subscription.
	//
	// Plumbing: applications do not need it.
	UnwatchDevices struct{ PID *actor.PID }
	// WatchCards makes PID the only receiver of CardsChanged.
	//
	// Plumbing: applications do not need it.
	WatchCards struct{ PID *actor.PID }
)

// CardsChanged means that the host's NICs or addresses may have changed, and should be listed again.
//
// Plumbing: applications do not need it.
type CardsChanged struct {
	late
	inventory *nic.Inventory // nil with a custom LinkSource
}

// Look lists the host's NICs and addresses as they are now, without their drivers, speeds and RDMA devices. It normally makes no system
// call.
func (c *CardsChanged) Look() (Host, error) {
	if c.inventory == nil {
		return look(func(*interfaceInfo) {})
	}
	list, err := c.inventory.List()
	return hostOf(list, func(*interfaceInfo) {}), err
}

// LinkChanged tells subscribers that a NIC's carrier changed. Addresses are its last known ones. Short flaps may be missed.
//
// Plumbing: applications do not need it.
type LinkChanged struct {
	Device    string
	Addresses []netip.Addr
	Up        bool
}

// From the devices actor's source and timer. owner identifies the actor instance, so that those from before a restart are ignored.
type (
	linkReported struct {
		owner     *devicesActor
		state     LinkState
		addresses []netip.Addr
		inventory *nic.Inventory // nil with a custom LinkSource
	}
	sourceEnded struct {
		owner *devicesActor
		err   error
	}
	resubscribeDue struct{ owner *devicesActor }
)

// DevicesProps returns the props of a node's devices actor. If its source is unavailable, it logs one warning, and rails rely on
// heartbeats alone.
//
// Plumbing: applications do not need it.
func DevicesProps(cfg DevicesConfig) (*actor.Props, error) {
	if cfg.Track == nil {
		return nil, fmt.Errorf("%w: DevicesConfig.Track is required", ErrConfig)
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

// devicesState survives a restart of the devices actor.
type devicesState struct {
	links       map[string]linkRecord
	subscribers []*actor.PID
	nicWatcher  *actor.PID // receives CardsChanged; may be nil
	// worked is set once the source has reported anything. A source that never has is not retried.
	worked bool
}

type linkRecord struct {
	up bool
	// current are the addresses in the latest report. addresses are the latest non-empty ones, which still identify the NIC's rails after
	// it has lost them.
	addresses, current []netip.Addr
}

// devicesActor tracks the carrier of each NIC. It owns the source's goroutine, and stops it when it stops.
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
	root, self := ctx.ActorSystem().Root, ctx.Self()
	d.cfg.Track(func() {
		err := followLinks(sourceCtx, d.cfg.Source, func(m *linkReported) {
			if m.owner = d; sourceCtx.Err() == nil {
				root.Send(self, m)
			}
		})
		if sourceCtx.Err() == nil {
			root.Send(self, &sourceEnded{owner: d, err: err})
		}
	})
}

// followLinks runs a source, or follows the kernel if it is nil.
func followLinks(ctx context.Context, source LinkSource, report func(*linkReported)) error {
	if source != nil {
		return source(ctx, func(s LinkState) { report(&linkReported{state: s, addresses: addressesOf(s.Device)}) })
	}
	const running = net.FlagUp | net.FlagRunning
	inventory := new(nic.Inventory)
	return inventory.Follow(ctx, func(i nic.Interface, gone bool) {
		m := &linkReported{state: LinkState{Device: i.Name, Up: !gone && i.Flags&running == running, Gone: gone}, inventory: inventory}
		for _, a := range i.Addresses {
			m.addresses = append(m.addresses, a.Prefix.Addr())
		}
		report(m)
	})
}

// onLinkReported notifies the subscribers of a change. The first report of a NIC is not a carrier change.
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
	// An inventory reports nothing but changes, some of which a LinkState does not show.
	changed := m.inventory != nil || !known || m.state.Gone || old.up != record.up || !slices.Equal(old.current, record.current)
	if f := d.state.nicWatcher; f != nil && changed {
		ctx.Send(f, &CardsChanged{inventory: m.inventory})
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

// onSourceEnded subscribes again later if the source has worked before.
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

// addressesOf returns the addresses of the named NIC, or none if it is gone.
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
