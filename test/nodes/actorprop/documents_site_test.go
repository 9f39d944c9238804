package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/railtest"
)

// document is JSON of about Size bytes, of which a megabyte takes 25 ms to decode. ID is its index in library.entries.
type document struct{ ID, Size int }

func (d document) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `"%d %d %s"`, d.ID, d.Size, bytes.Repeat([]byte{'x'}, d.Size)), nil
}

func (d *document) UnmarshalJSON(b []byte) error {
	time.Sleep(25 * time.Duration(len(b)))
	_, err := fmt.Sscanf(string(b[:min(len(b), 40)]), `"%d %d`, &d.ID, &d.Size)
	return err
}

// entry is what has become of one document. Those of one queue have the same sender and target; without a queue, they have no order.
type entry struct {
	queue             string
	handled, reported bool
	notRun            bool // the report has ruled out that it is handled
	inMailboxAtExit   bool
}

// library is a server, two clients, and the record of the documents between them. Its actors take no time for a message.
type library struct {
	t       *testing.T
	network *railtest.Network
	rails   int

	mu      sync.Mutex
	entries []*entry
	latest  map[string]int             // by queue, the ID that was handled last
	exited  map[*actor.ActorSystem]int // the documents that each process has got after its exit
	server  *actors.Node
}

var (
	libraryHosts = []string{"server", "client1", "client2"}
	shelves      = map[string]actor.MailboxProducer{"plain": actor.Unbounded(), "batched": actors.Mailbox(), "bounded": actor.Bounded(4)}
)

// mostInMailboxes is how many messages actors that take no time may have at an exit.
const mostInMailboxes = 3

func railAddress(host string, rail int) string { return fmt.Sprintf("%s-%d:7400", host, rail) }

func (l *library) check(ok bool, format string, args ...any) {
	if !ok {
		l.t.Errorf("VIOLATION: "+format, args...)
	}
}

func (l *library) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// wires calls f for the cables between one of the server's rails and each rail of a client.
func (l *library) wires(serverRail int, client string, f func(railtest.Wire)) {
	for i := range l.rails {
		f(l.network.Wire(railAddress("server", serverRail), railAddress(client, i)))
	}
}

func (l *library) allWires(f func(railtest.Wire)) {
	for i := range l.rails {
		for _, client := range libraryHosts[1:] {
			l.wires(i, client, f)
		}
	}
}

func (l *library) start(host string) *actors.Node {
	cfg := actors.Config{Transports: []rail.Kind{l.network.Kind()}, Logger: zap.NewNop(), JSONTypes: map[string]any{"document": document{}}}
	for i := range l.rails {
		cfg.Rails = append(cfg.Rails, rail.Binding{Kind: railtest.KindPipe, Address: railAddress(host, i)})
	}
	cfg.Setup = func(n *actors.Node) error {
		n.ActorSystem().EventStream.Subscribe(l.noteUndelivered)
		for name, mailbox := range shelves {
			if _, err := n.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(l.receive, actor.WithMailbox(mailbox)), name); err != nil {
				return err
			}
		}
		return nil
	}
	quiet := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	n, err := actors.Start(actors.NewSystem(quiet), cfg)
	require.NoError(l.t, err)
	return n
}

// stop shuts a node down, and lets its process exit.
func (l *library) stop(n *actors.Node, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	began := time.Now()
	err := n.Shutdown(ctx)
	l.check(time.Since(began) <= limit+time.Second, "Shutdown took %v, with a deadline of %v", time.Since(began), limit)
	time.Sleep(time.Microsecond)
	l.locked(func() { l.exited[n.ActorSystem()] = 0 })
	return err
}

func (l *library) newDocument(queue string, size int) (d document) {
	l.locked(func() {
		d = document{ID: len(l.entries), Size: size}
		l.entries = append(l.entries, &entry{queue: queue})
	})
	return d
}

// receive records a document, and answers a call with the same one.
func (l *library) receive(c actor.Context) {
	d, ok := c.Message().(document)
	if !ok {
		return
	}
	if c.Sender() != nil {
		defer c.Respond(document{ID: d.ID, Size: d.Size / 2})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entries[d.ID]
	l.check(!e.handled && !e.inMailboxAtExit, "document %d arrives twice", d.ID)
	if late, exited := l.exited[c.ActorSystem()]; exited {
		e.inMailboxAtExit = true
		l.exited[c.ActorSystem()]++
		l.check(late != mostInMailboxes, "more than %d documents were in the mailboxes at an exit", late)
		return
	}
	e.handled = true
	if last, some := l.latest[e.queue]; some && e.queue != "" {
		l.check(d.ID > last, "document %d follows %d in %s", d.ID, last, e.queue)
	}
	l.latest[e.queue] = d.ID
}

func (l *library) noteUndelivered(event any) {
	if u, ok := event.(*actors.MessageUndelivered); ok && u.Sender == nil {
		if d, ok := u.Message.(document); ok && !isReply(u.Target) {
			l.locked(func() { l.check(!l.entries[d.ID].reported, "document %d is reported twice", d.ID) })
			l.noteLoss(d.ID, u.Cause)
		}
	}
}

// settled checks that each of the documents has arrived, as something has just claimed, or is reported within the grace period.
func (l *library) settled(claim string, ids []int, grace time.Duration) {
	time.Sleep(time.Microsecond) // for the actors
	var missing []int
	l.locked(func() {
		for _, id := range ids {
			if e := l.entries[id]; !e.handled && !e.inMailboxAtExit {
				missing = append(missing, id)
			}
		}
	})
	time.AfterFunc(grace, func() {
		l.locked(func() {
			if i := slices.IndexFunc(missing, func(id int) bool { return !l.entries[id].reported }); i >= 0 {
				l.check(false, "%s, but document %d is neither handled nor reported", claim, missing[i])
			}
		})
	})
}
