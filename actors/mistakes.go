package actors

import (
	"context"
	"fmt"
	"reflect"
	"runtime"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"railyard/actors/internal/cache"
	"railyard/actors/internal/nodeapi"
	"railyard/internal/protoactor"
)

// This file warns of the application's mistakes that cause no error, or one only at another node.

// maxMistakes is how many mistakes a node remembers having warned of. Beyond that, only the logger's rate limit applies.
const maxMistakes = 256

// mistakes logs each mistake once. It is safe for concurrent use.
type mistakes struct {
	log    *zap.Logger
	warned *cache.Cache[mistake, struct{}]
	// early has the ids of the actors whose PIDs lack the node's address, because they were spawned before Start. It is fixed by then.
	early map[string]bool
}

// mistake is a line of the log, and the type or place that it is about.
type mistake struct{ line, subject string }

func (m *mistakes) init(n *Node) {
	m.log = n.log
	m.warned = cache.New[mistake, struct{}](maxMistakes)
}

// warn logs a line, unless it has been logged about that subject.
func (m *mistakes) warn(line string, subject zap.Field, details ...zap.Field) {
	if m.isNew(mistake{line, subject.String}) {
		m.log.Warn(line, append([]zap.Field{subject}, details...)...)
	}
}

// isNew records a mistake, and reports whether the node has yet to warn of it.
func (m *mistakes) isNew(key mistake) bool {
	if _, warned := m.warned.Get(key); warned {
		return false
	}
	m.warned.Put(key, struct{}{})
	return true
}

// warnOfMessage is warn for a message that can never arrive. It ignores those of protoactor and of this library, and a nil one, which
// Respond(err) sends after a success.
func (m *mistakes) warnOfMessage(line string, message any, details ...zap.Field) {
	switch message.(type) {
	case nil, actor.SystemMessage, actor.IgnoreDeadLetterLogging, *Undecoded, *callFailure, omitted:
		return
	}
	if t := reflect.TypeOf(message); !protoactor.IsOwnType(t) {
		m.warn(line, zap.String("type", t.String()), details...)
	}
}

// noteEarlyActors precedes the first call of noteMistake.
func (n *Node) noteEarlyActors() {
	early := make(map[string]bool)
	for id := range protoactor.Actors(n.system) {
		early[id] = true
		early[strings.TrimSuffix(id, "/router")] = true // a router is no actor, but has one
	}
	n.records.mistakes.early = early
}

// noteTopology checks the node's address, and passes the topology on.
func (n *Node) noteTopology(topology proto.Message) {
	n.hooks.Views.Attach(nodeapi.FromEventStream)
	n.hooks.Views.Publish(nodeapi.FromEventStream, topology)
	if n.system.Address() != n.address {
		n.records.mistakes.warn(
			"a gRPC remote has replaced the node's address, so the cluster cannot work; configure it with actors.ClusterRemote",
			zap.String("address", n.system.Address()))
	}
}

// noteMistake subscribes to the actor system's events.
func (n *Node) noteMistake(event any) {
	m := &n.records.mistakes
	dead, ok := event.(*actor.DeadLetterEvent)
	switch {
	case !ok:
		if protoactor.IsTopology(event) {
			n.noteTopology(event.(proto.Message))
		}
	case dead.PID == nil:
		m.warnOfMessage("a reply has no receiver: the message came from Send and not from a call, or Respond ran after Receive had "+
			"returned (use actors.Await)", dead.Message)
	case dead.PID.Address == protoactor.NoHost && !m.early[dead.PID.Id] && !isRequest(dead.PID.Id):
		m.warnOfMessage(`a message is for a PID with the address "nonhost", which no other node can reach; spawn that actor after `+
			"actors.Start, or in Config.Setup", dead.Message, zap.String("actor", dead.PID.Id))
	}
}

// warnOfSecondReply follows a message to the sender of a request that its only handler has answered.
func (n *Node) warnOfSecondReply(message any) {
	n.records.mistakes.warnOfMessage("a message is for the sender of a call that has been answered; a call takes one reply, so put a "+
		"subscriber's own PID into the request", actor.UnwrapEnvelopeMessage(message))
}

// warnOfUnlistedError follows a reply whose error matches a sentinel that only the peer has in its Config.Errors.
func (n *Node) warnOfUnlistedError(name, peer string) {
	n.records.mistakes.warn("a reply's sentinel error is not in this node's Config.Errors, so errors.Is misses it; list it on both nodes",
		zap.String("name", fmt.Sprintf("%.256s", name)), zap.String("peer", fmt.Sprintf("%.256s", peer)))
}

// warnOfCallInReceive follows a call's timeout, in the caller's goroutine.
func (n *Node) warnOfCallInReceive(ctx context.Context, to *actor.PID) {
	if request, ok := ctx.Value(requestKey{}).(context.Context); ok && request.Err() != nil { // the actor's own caller has given up
		return
	}
	var stack [64]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(1, stack[:])])
	var place string
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		switch {
		case protoactor.RunsActor(frame.Function):
			n.records.mistakes.warn("a call from inside Receive has timed out; its actor could answer nobody meanwhile, so actors that "+
				"call each other deadlock (use actors.Await)", zap.String("in", place), zap.String("to", to.Address+"/"+to.Id))
			return
		case place == "" && !isOwnFunction(frame.Function):
			place = fmt.Sprintf("%s, line %d", frame.Function, frame.Line)
		}
	}
}

var ownPackage = reflect.TypeFor[Node]().PkgPath()

// isOwnFunction reports whether a function, named as in a stack trace, is in this package or below it.
func isOwnFunction(name string) bool {
	return strings.HasPrefix(name, ownPackage+".") || strings.HasPrefix(name, ownPackage+"/")
}
