package admin

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"railyard/rail"
)

// Drainer takes NICs out of service and puts them back. *actors.Node implements it.
type Drainer interface {
	Drain(ctx context.Context, nic string) error
	ForceDrain(ctx context.Context, nic string) error
	Undrain(nic string) error
}

// drainLimit bounds the wait for a drain. It is below the server's write timeout.
const drainLimit = 2 * writeLimit

// serveDrain handles POST /api/drain and /api/undrain. The form fields are nic and force.
func (s *Server) serveDrain(w http.ResponseWriter, r *http.Request) {
	if s.cfg.Drainer == nil {
		http.Error(w, "this program does not offer draining: it has to set admin.Config.Drainer", http.StatusNotImplemented)
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxCommand)
	force, err := false, r.ParseForm()
	if err == nil && r.Form.Has("force") {
		force, err = strconv.ParseBool(r.Form.Get("force"))
	}
	if err != nil || len(r.Form["nic"]) != 1 {
		http.Error(w, "want a form with one nic=NAME, and optionally force=true", http.StatusBadRequest)
		return
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // its expiry would cancel the request
	ctx, cancel := context.WithTimeout(r.Context(), drainLimit)
	defer cancel()
	switch nic := r.Form.Get("nic"); {
	case r.URL.Path == "/api/undrain":
		err = s.cfg.Drainer.Undrain(nic)
	case force:
		err = s.cfg.Drainer.ForceDrain(ctx, nic)
	default:
		err = s.cfg.Drainer.Drain(ctx, nic)
	}
	s.state.expire()
	switch {
	case err == nil:
		w.WriteHeader(http.StatusNoContent)
	case errors.Is(err, rail.ErrUnknownNIC):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, rail.ErrLastPath):
		http.Error(w, err.Error(), http.StatusConflict)
	default:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// expire makes the next request take a new snapshot.
func (s *state) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lasts = 0
}
