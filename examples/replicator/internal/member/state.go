package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
)

// ErrMoved is wrapped by the error of Start if the store belongs to a member with another address.
var ErrMoved = errors.New("the data directory belongs to a member with another address")

// ErrExists is the error of Start if Config.Fresh is set, but the store belongs to a volume.
var ErrExists = errors.New("the data directory already belongs to a volume: remove --new, " +
	"which would create an empty one if the node ever started without its disk")

// stored is what a member keeps as the state of its store.
type stored struct {
	replica.State
	Self   replica.Name
	Forced bool `json:",omitempty"` // it has been started with ForceSurvivor ever since its forced recovery
}

// loadState reads the stored state, and checks that this member may use it.
func loadState(cfg *Config) (s stored, err error) {
	if kept := cfg.Store.State(); len(kept) > 0 {
		if err := json.Unmarshal(kept, &s); err != nil {
			return s, fmt.Errorf("%w: %w", ErrState, err)
		}
	}
	if s.Format > replica.Format {
		return s, fmt.Errorf("%w (version %d, at most %d)", ErrState, s.Format, replica.Format)
	}
	owners := []replica.Name{s.Self}
	if s.Self == "" { // version 1
		owners = cfg.Council.Stored().Members
	}
	moved := len(owners) > 0 && !slices.Contains(owners, cfg.Settings.Self)
	if moved && cfg.Store.Sequence() > 0 && !cfg.Restored && (!cfg.ForceSurvivor || s.Forced) {
		return s, fmt.Errorf("%w, %v: use that as the first --rail, or start %s on an empty directory with --restored "+
			"and run `replicator member replace`", ErrMoved, owners, cfg.Settings.Self)
	}
	if moved && !cfg.ForceSurvivor {
		cfg.Restored = true // it knows nothing of what this address has promised
	}
	return s, nil
}

// prepare brings the state and the council in line with how the member is started, durably.
func prepare(cfg *Config) (stored, error) {
	before, err := loadState(cfg)
	if err != nil {
		return before, err
	}
	start := replica.Startup{Seed: cfg.Settings.Seed, Last: replica.Position(cfg.Store.Last()), New: cfg.Fresh, Lost: cfg.Store.Lost()}
	s := before
	if cfg.Restored && start.Last == (replica.Position{}) && s.Identity.ID == 0 {
		s.State = replica.State{}
	} else if cfg.Restored && start.Lost == "" {
		start.Lost = "the directory was restored from a backup"
	}
	s.State, s.Forced = s.Start(start), s.Forced && cfg.ForceSurvivor
	if !cfg.ForceSurvivor { // which may yet be refused
		s.Self = cfg.Settings.Self
	}
	if cfg.Fresh && !s.Founding() {
		return s, ErrExists
	}
	configured := cfg.Council.Configured()
	differs := !slices.Equal(cfg.Council.Roster().Members, configured.Members)
	switch {
	case s.Founding() && (s.Founder != before.Founder || differs || cfg.Council.Health().Abstains):
		err = cfg.Council.Reset(&configured)
	case cfg.Restored || len(cfg.Store.State()) == 0:
		err = cfg.Council.Reset(nil)
	case differs:
		cfg.Log.Warn("--peer differs from the stored membership, which is used; change that with `replicator member`",
			zap.Any("members", cfg.Council.Roster().Members))
	}
	if err != nil {
		return s, err
	}
	warnOfDamage(cfg.Log, cfg.Council.Health().Damage)
	if err := s.save(cfg.Store); err != nil || start.Lost == "" {
		return s, err
	}
	cfg.Log.Warn("this copy may have lost data, and does not count until it has been resynced", zap.String("cause", start.Lost))
	return s, cfg.Store.ClearLost()
}

// save makes s durable.
func (s *stored) save(to *store.Store) error {
	data, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encoding the member's state: %w", err)
	}
	mark, err := to.Save(context.Background(), store.State{Data: data})
	if err != nil {
		return err
	}
	return to.Wait(context.Background(), mark)
}
