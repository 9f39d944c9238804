package admin

import (
	"context"
	"net/http"
	"time"
)

// Dropper removes a failing message or reminder of a durable grain. A node's own [Drainer] implements it.
type Dropper interface {
	// DropFailure reports whether one with that ID was failing. After an error it may have been removed.
	DropFailure(ctx context.Context, id string) (found bool, err error)
}

// serveDrop handles POST /api/drop. The form field is id.
func (s *Server) serveDrop(w http.ResponseWriter, r *http.Request) {
	node, ok := s.cfg.Drainer.(Dropper)
	if !ok {
		http.Error(w, "this program does not offer dropping: use the address in actors.Config.Admin", http.StatusNotImplemented)
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxCommand)
	if err := r.ParseForm(); err != nil || len(r.Form["id"]) != 1 {
		http.Error(w, "want a form with one id=ID, from store.failures in /api/state", http.StatusBadRequest)
		return
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // its expiry would cancel the request
	ctx, cancel := context.WithTimeout(r.Context(), drainLimit)
	defer cancel()
	found, err := node.DropFailure(ctx, r.Form.Get("id"))
	s.state.expire()
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case !found:
		http.Error(w, "this node knows no failing message or reminder with that ID", http.StatusNotFound)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}
