package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/control"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
)

// Status is how things stand at a node.
type Status struct {
	Node, Volume string
	Size         int64
	Level        string
	replica.Status
	Leader  replica.Name // of the council
	Roster  replica.Roster
	Members []Reach

	Clients   []Client // of all reachable nodes
	Exclusive bool     // a second writer is refused

	Unzeroed int64 // trimmed bytes that this node's image has yet to zero
}

// Reach is how a member can be reached from a node.
type Reach struct {
	Member replica.Name
	Rails  []Rail
}

// Rail is one path to a member.
type Rail struct {
	Local, Remote, State, Reason string
	RoundTrip                    time.Duration
	BytesOut, BytesIn            uint64
}

// listenControl serves status and commands until the node ends.
func (n *Node) listenControl() error {
	l, err := control.Listen(n.ctx, n.cfg.Data, control.Socket)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	status := func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(n.Status()) }
	mux.HandleFunc("GET /status", status)
	mux.HandleFunc("POST /verify", func(http.ResponseWriter, *http.Request) { n.startVerify() })
	mux.HandleFunc("POST "+control.Path, n.serveOperation)
	n.work.Go(n.verifyInBackground)
	mux.HandleFunc("POST /scrub", n.scrub)
	n.serveControl(l, mux)
	spares, err := control.ListenSpare(n.ctx, n.cfg.Data)
	if err != nil {
		n.log.Warn("`replicator status` will not work if the data directory's file system fails", zap.Error(err))
	}
	mux = http.NewServeMux()
	mux.HandleFunc("GET /status", status)
	for _, l := range spares {
		n.serveControl(l, mux)
	}
	return nil
}

func (n *Node) serveControl(l net.Listener, mux *http.ServeMux) {
	server := &http.Server{Handler: mux, ReadHeaderTimeout: answerTime}
	n.work.Go(func() {
		defer context.AfterFunc(n.ctx, func() { _ = server.Close() })()
		if err := server.Serve(l); n.ctx.Err() == nil {
			n.log.Error("the control socket has failed", zap.Error(err))
		}
	})
}

// scrub reads the data of the image, and answers with the damaged blocks, one offset a line.
func (n *Node) scrub(w http.ResponseWriter, r *http.Request) {
	err := n.store.Scrub(r.Context(), func(e store.CorruptError) {
		_, _ = fmt.Fprintln(w, e.Offset)
		n.member.Damaged(e)
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// Status returns the current status.
func (n *Node) Status() Status {
	roster := n.council.Roster()
	s := Status{Node: n.node.Address(), Volume: n.cfg.Volume, Size: n.store.Size(), Level: n.cfg.Level, Status: n.member.Status(),
		Leader: n.council.Leader(), Roster: roster, Exclusive: n.clients.Exclusive(), Unzeroed: n.store.Unzeroed()}
	s.Clients, s.Waiting = n.listClients(s.Revoked), append(n.newcomers(&s), s.Waiting...)
	for _, name := range roster.All() {
		if string(name) == s.Node {
			continue
		}
		reach := Reach{Member: name}
		for _, x := range n.member.Rails(name) {
			reach.Rails = append(reach.Rails, Rail{x.Local, x.Remote, x.State.String(), x.Reason, x.RoundTrip, x.BytesOut, x.BytesIn})
		}
		s.Members = append(s.Members, reach)
	}
	return s
}

// ErrControl is wrapped by errors of Ask.
var ErrControl = errors.New("no answer from the node: is it running, and is this its data directory?")

// Ask asks the node that has a folder for its status.
func Ask(ctx context.Context, data string) (s Status, err error) {
	answer, err := Command(ctx, data, http.MethodGet, "/status")
	if err != nil {
		return s, err
	}
	defer answer.Body.Close()
	if err := json.NewDecoder(answer.Body).Decode(&s); err != nil {
		return s, fmt.Errorf("%w: decoding the status: %w", ErrControl, err)
	}
	return s, nil
}

// Command has the node that has a folder do something. The caller closes the answer's body.
func Command(ctx context.Context, data, method, path string) (*http.Response, error) {
	answer, err := control.Do(ctx, data, method, path, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrControl, err)
	}
	if answer.StatusCode != http.StatusOK {
		_ = answer.Body.Close()
		return nil, fmt.Errorf("%w: %s", ErrControl, answer.Status)
	}
	return answer, nil
}
