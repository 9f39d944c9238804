package admin

import (
	"bytes"
	"encoding/json"
	"sync"
	"time"

	"railyard/admin/problems"
	"railyard/internal/base/escape"
	"railyard/snapshot"
)

// Time between two snapshots: sampleEvery, or so often what the last one took to make, and never more than slowest. So a page costs a node
// of a thousand rails little more than one of ten.
const (
	sampleEvery = 500 * time.Millisecond
	seldom      = 100
	slowest     = 5 * time.Second
)

// state is the snapshot that all who look share.
type state struct {
	sample func() []byte

	mu sync.Mutex
	// Owner: mu. It is held while a snapshot is made: who comes meanwhile shares it.
	text  []byte // JSON on one line; never changed
	taken time.Time
	lasts time.Duration // how long it will do, from taken
	count uint64        // snapshots made
}

// now gives the newest snapshot, made now if it has done its time, its number, and how long it will do.
func (s *state) now() (text []byte, number uint64, left time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	age := time.Since(s.taken)
	if s.text == nil || age >= s.lasts {
		began := time.Now()
		s.text = s.sample()
		s.taken, age = time.Now(), 0
		s.lasts = min(max(sampleEvery, seldom*s.taken.Sub(began)), slowest)
		s.count++
	}
	return s.text, s.count, s.lasts - age
}

// sample makes a snapshot, with the log and the panels.
func (s *Server) sample() []byte {
	n := s.cfg.Look()
	s.log.Fill(&n)
	n.Problems = problems.Of(&n)
	for _, p := range s.cfg.Panels {
		if p.State == nil {
			continue
		}
		if n.Panels == nil {
			n.Panels = make(map[string]json.RawMessage)
		}
		text, err := encode(p.State())
		if err != nil {
			text, _ = encode(map[string]string{"error": "panel state is not valid JSON: " + err.Error()}) // strings always are
		}
		n.Panels[p.Name] = text
	}
	text, err := encode(n)
	if err != nil { // a rate that is no number, say: nothing that a node should have
		text, _ = encode(snapshot.Node{At: n.At, Name: n.Name, Address: n.Address, Version: "unreadable: " + err.Error()})
	}
	return text
}

// encode gives JSON on one line without escapes for HTML, which nothing here is put into.
func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return escape.JSON(bytes.TrimSpace(b.Bytes())), nil
}
