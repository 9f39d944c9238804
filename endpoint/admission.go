package endpoint

import (
	"errors"
	"os"
	"time"

	"go.uber.org/zap"

	"railyard/rail"
	"railyard/wire"
)

// hushTime is how long the challenge is delayed for a host that has failed recently.
const hushTime = 10 * time.Millisecond

// caution writes a warning that others can cause, unless there were too many of them of late.
func (m *Manager) caution(text string, fields ...zap.Field) {
	hushed, ok := m.lines.Allow(m.now())
	if !ok {
		return
	}
	if hushed > 0 {
		fields = append(fields, zap.Uint64("lines left out", hushed))
	}
	m.log.Warn(text, fields...)
}

// offends tells whether a handshake failed in a way in which no peer's does: paths break, and peers meet nodes that are busy or closing.
// TLS that was begun and has come to nothing always counts, since it costs the most.
func offends(err error) bool {
	var refused *RefusedError
	var distrust *distrustError
	if errors.As(err, &refused) {
		return refused.stranger()
	}
	return errors.Is(err, wire.ErrMalformed) || errors.Is(err, errNoEcho) || errors.Is(err, errSpokeFirst) || errors.As(err, &distrust)
}

// errSpokeFirst: every dialer waits for its greeting, whose nonce it has to echo.
var errSpokeFirst = errors.New("client sent data before the handshake challenge")

// hush keeps a caller waiting for a moment whose host has failed just now, proved or not. Whoever speaks meanwhile (a scanner, another
// protocol, a recorded handshake) is gone before anything was made for it, above all keys for TLS.
func (m *Manager) hush(conn rail.Conn) error {
	m.mu.Lock()
	doubted := m.failures.Recent(hostOf(conn.RemoteAddr()), m.now())
	m.mu.Unlock()
	if !doubted {
		return nil
	}
	if err := conn.SetDeadline(time.Now().Add(hushTime)); err != nil {
		return err
	}
	var b [1]byte
	switch _, err := conn.Read(b[:]); {
	case err == nil:
		return errSpokeFirst
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil
	default:
		return wordless(err)
	}
}

// judgeCaller takes note of how a handshake has ended.
func (m *Manager) judgeCaller(conn rail.Conn, err error) {
	host := hostOf(conn.RemoteAddr())
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err == nil:
		m.failures.Prove(host)
	case offends(err):
		m.failures.Fail(host, m.now())
	}
}
