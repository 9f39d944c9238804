package member

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// surveyTime is how long a forced recovery looks for other members first.
const surveyTime = 2 * time.Second

// Recovery says what Config.ForceSurvivor has done and what may be lost. It is empty without that option.
func (m *Member) Recovery() string { return m.recovery }

// forceSurvivor makes this copy the volume, and returns the text for Recovery.
func forceSurvivor(cfg Config, s *stored) (string, error) {
	if s.Forced && !cfg.Council.Health().Abstains {
		return "--force-survivor is ignored, because it has already taken effect: remove it, and start once without it", nil
	}
	last := replica.Position(cfg.Store.Last())
	if last.Sequence == 0 && s.Identity.ID == 0 || !s.Whole {
		if len(cfg.Store.Allocated()) == 0 {
			return "", fmt.Errorf("--force-survivor %w: this data directory holds no data", ErrRefused)
		}
	}
	scout, err := launch(cfg, *s, true)
	if err != nil {
		return "", err
	}
	err = scout.survey()
	scout.Close()
	if err != nil {
		return "", fmt.Errorf("--force-survivor %w: %w", ErrRefused, err)
	}
	text := fmt.Sprintf("forced recovery: the volume continues from this copy at record %d of epoch %d. "+
		"Writes that other members acknowledged after that are lost. New writes have one copy until the others have been resynced.",
		last.Sequence, last.Epoch)
	if !s.Whole {
		text += " This copy was incomplete or damaged, so earlier writes may be missing too: check the file system on the volume."
	}
	var first replica.Roster
	s.State, first = s.Survive(cfg.Settings, last, cfg.Council.Configured().Members)
	s.Self, s.Forced = cfg.Settings.Self, true
	// The old log must never meet the new branch. After a crash between these steps the member abstains, and can be forced again.
	if err := cfg.Council.Reset(nil); err != nil {
		return "", err
	}
	if err := s.save(cfg.Store); err != nil {
		return "", err
	}
	return text, cfg.Council.Reset(&first)
}

// survey returns an error if the reachable members show that force is not needed, or belongs on another node.
func (m *Member) survey() error {
	time.Sleep(surveyTime)
	own, roster := m.Status(), m.cfg.Council.Roster()
	if at := slices.IndexFunc(own.Waiting, func(w replica.Wait) bool { return w.Code == replica.WaitSettings }); at >= 0 {
		return errors.New(own.Waiting[at].Reason)
	}
	intact := 0
	var ahead error
	for _, n := range roster.Members {
		r, err := m.call(m.ctx, n, request{})
		if err != nil || !r.Status.Whole && !r.Status.Intact {
			continue
		}
		if r.Status.Whole && own.Last.Before(r.Status.Last) {
			ahead = fmt.Errorf("%s has newer data: use it there", n)
		}
		if !r.Abstains {
			intact++
		}
	}
	if intact >= roster.Quorum() {
		return errors.New("a majority of the members is running with its data: start without it")
	}
	return ahead
}

// introduces reports whether a message can be part of admission, which is all that a scout takes part in.
func introduces(message replica.Message) bool {
	switch msg := message.(type) {
	case replica.Hello, replica.Stand, replica.Refused:
		return true
	case replica.Ask:
		return msg.Epoch == 0
	}
	return false
}
