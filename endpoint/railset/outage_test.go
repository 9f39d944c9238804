package railset

import (
	"io"
	"testing"

	"github.com/stretchr/testify/assert"

	"railyard/rail"
	"railyard/rail/paths"
	"railyard/supervision"
	"railyard/wire/feature"
)

// toldReachable returns the latest Reachable that any rail was sent.
func (e *end) toldReachable() (yes bool) {
	for _, action := range e.actions {
		if tell, ok := action.(Tell); ok {
			if m, ok := tell.Message.(*rail.Reachable); ok {
				yes = m.Yes
			}
		}
	}
	return yes
}

// A restarted node is refused until its peer has found the old session dead. Its backoff must not grow to seconds meanwhile.
func TestFirstRailRedialsSoonWhileThePeerAnswers(t *testing.T) {
	for class, soon := range map[supervision.Class]bool{supervision.Transient: true, supervision.Path: true, supervision.Bug: false} {
		e, p := newEnd(t, true, feature.All(), nics(1, 1)), pathOf(0)
		e.sess.SetProtocol(feature.Protocol{}) // no handshake has succeeded
		e.step(Located{Address: p.Remote, Dial: paths.Dial{Kind: "tcp", From: p.Local, To: p.Remote}})
		e.step(RailBroke{&rail.Broke{Failure: supervision.Failure{Class: class, Err: io.EOF}}})
		assert.False(t, e.toldReachable(), class)
		e.step(Searched{Answers: true})
		assert.Equal(t, soon, e.toldReachable(), class)
		e.step(Searched{})
		assert.False(t, e.toldReachable(), class)
	}
}
