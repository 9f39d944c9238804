package nodeproc

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/support/child"
)

// Server is the child's end of the protocol.
type Server struct {
	// OnStop, if set, runs when the input has ended, and its error fails the process. Commands may still be running.
	OnStop func() error

	handlers map[string]func(json.RawMessage) (json.RawMessage, error)
	mu       sync.Mutex // keeps the lines of the output apart
	out      *json.Encoder
}

// Serve returns at once, unless Start created this process. In that case it passes the parent's configuration to start, which starts the
// node, registers its commands and returns its address. Serve then runs commands until the input ends, and exits.
func Serve[Config any](start func(*Server, Config) (address string, err error)) {
	if len(os.Args) < 2 || os.Args[1] != childArgument {
		return
	}
	child.Ignore() // the parent gets Ctrl-C too, and stops its children in order
	s := &Server{handlers: make(map[string]func(json.RawMessage) (json.RawMessage, error)), out: json.NewEncoder(os.Stdout)}
	os.Stdout = os.Stderr // a stray print must not corrupt the protocol
	Command[Config, string](startCommand).Handle(s, func(c Config) (string, error) {
		if slices.Contains(os.Args, unprivilegedArgument) {
			if err := dropPrivileges(); err != nil {
				return "", err
			}
		}
		return start(s, c)
	})
	if err := s.serve(os.Stdin); err != nil {
		fmt.Fprintln(os.Stderr, "nodeproc:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func (s *Server) serve(in io.Reader) error {
	requests := json.NewDecoder(in)
	for {
		var r request
		switch err := requests.Decode(&r); {
		case errors.Is(err, io.EOF) && s.OnStop != nil:
			return s.OnStop()
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("reading a request: %w", err)
		case r.Command == startCommand: // it writes the handlers, which the other commands read without a lock
			s.run(r)
		default:
			go s.run(r)
		}
	}
}

func (s *Server) run(r request) {
	handler := s.handlers[r.Command]
	if handler == nil {
		s.write(reply{ID: r.ID, Error: "unknown command"})
		return
	}
	result, err := handler(r.Argument)
	if err != nil {
		s.write(reply{ID: r.ID, Error: err.Error()})
		return
	}
	s.write(reply{ID: r.ID, Value: result})
}

func (s *Server) write(r reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.out.Encode(r) // if the parent is gone, the input ends too
}

// Quiet is an option for an actor system that discards its log.
func Quiet() actor.ConfigOption {
	return actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
}
