package actors

import (
	"log/slog"
	"os"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// registryTables is how many tables the registry of NewSystem has, of 32 maps each. Protoactor's has 1024.
const registryTables = 32

// NewSystem is like actor.NewActorSystem, but its generated ids are unique across restarts even before [Start]. Its registry also
// has fewer shards, which saves about 3 MB that every GC cycle would scan. Its default logger writes plain text to standard error, in
// which a peer's names cannot act on a terminal.
func NewSystem(options ...actor.ConfigOption) *actor.ActorSystem {
	system := actor.NewActorSystem(append([]actor.ConfigOption{actor.WithLoggerFactory(plainLogger)}, options...)...)
	all := system.ProcessRegistry.LocalPIDs.LocalPIDs
	few := &actor.SliceMap{LocalPIDs: append(all[:0:0], all[:min(registryTables, len(all))]...)}
	for _, table := range all[len(few.LocalPIDs):] {
		if table.IsEmpty() { // Items starts a goroutine for each map
			continue
		}
		for id, process := range table.Items() {
			few.GetBucket(id).Set(id, process)
		}
	}
	system.ProcessRegistry.LocalPIDs = few
	protoactor.SeedIDs(system)
	return system
}

// plainLogger has the level and the attributes of protoactor's default logger, which passes terminal codes on.
func plainLogger(system *actor.ActorSystem) *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, nil)).With("lib", "Proto.Actor", "system", system.ID)
}
