package mistakes

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"syscall"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
)

// sentinels leaves out io.EOF, net.ErrClosed and os.ErrDeadlineExceeded: those of a rail's socket are hidden on purpose.
var sentinels = map[string]error{
	"context.Canceled":         context.Canceled,
	"context.DeadlineExceeded": context.DeadlineExceeded,
	"actor.ErrDeadLetter":      actor.ErrDeadLetter,
	"syscall.ECONNREFUSED":     syscall.ECONNREFUSED,
	"syscall.EADDRINUSE":       syscall.EADDRINUSE,
	"supervision.ErrGoodbye":   supervision.ErrGoodbye,
	"rail.ErrBinding":          rail.ErrBinding,
	"rail.ErrHealth":           rail.ErrHealth,
	"endpoint.ErrConfig":       endpoint.ErrConfig,
	"endpoint.ErrOwnAddress":   endpoint.ErrOwnAddress,
	"endpoint.ErrWrongNode":    endpoint.ErrWrongNode,
	"rma.ErrRevoked":           rma.ErrRevoked,
	"rma.ErrBounds":            rma.ErrBounds,
	"rma.ErrRights":            rma.ErrRights,
	"rma.ErrUnknownRegion":     rma.ErrUnknownRegion,
	"rma.ErrCanceled":          rma.ErrCanceled,
	"rma.ErrOutcomeUnknown":    rma.ErrOutcomeUnknown,
	"rma.ErrPeerRestarted":     rma.ErrPeerRestarted,
	"rma.ErrEndpointDown":      rma.ErrEndpointDown,
	"rma.ErrNoRoute":           rma.ErrNoRoute,
	"rma.ErrTooLarge":          rma.ErrTooLarge,
	"rma.ErrWindowFull":        rma.ErrWindowFull,
	"rma.ErrShutdown":          rma.ErrShutdown,
	"rma.ErrMalformed":         rma.ErrMalformed,
	"rma.ErrLimit":             rma.ErrLimit,
	"rma.ErrFault":             rma.ErrFault,
	"rma.ErrEmptyRegion":       rma.ErrEmptyRegion,
	"rma.ErrNoRights":          rma.ErrNoRights,
	"rma.ErrOverlap":           rma.ErrOverlap,
	"actors.ErrBadReply":       actors.ErrBadReply,
	"actors.ErrConfig":         actors.ErrConfig,
	"actors.ErrNotAllowed":     actors.ErrNotAllowed,
	"actors.ErrNoTarget":       actors.ErrNoTarget,
	"actors.ErrNilMessage":     actors.ErrNilMessage,
	"actors.ErrNotProtobuf":    actors.ErrNotProtobuf,
	"actors.ErrBadPayload":     actors.ErrBadPayload,
	"actors.ErrUnknownKind":    actors.ErrUnknownKind,
	"actors.ErrNoService":      actors.ErrNoService,
	"actors.ErrServiceName":    actors.ErrServiceName,
	"actors.ErrSystemInUse":    actors.ErrSystemInUse,
}

// matchesOf lists the ways in which a program can recognize an error.
//
//nolint:errorlint // programs also compare errors
func matchesOf(err error) (list []string) {
	add := func(holds bool, name string) {
		if holds {
			list = append(list, name)
		}
	}
	op, isOp := errors.AsType[*rma.OpError](err)
	stream, isStream := err.(*net.OpError)
	for _, name := range slices.Sorted(maps.Keys(sentinels)) {
		add(errors.Is(err, sentinels[name]), name)
		add(err == sentinels[name], "=="+name)
		add(errors.Unwrap(err) == sentinels[name], "Unwrap=="+name)
		add(isOp && op.Err == sentinels[name] || isStream && stream.Err == sentinels[name], "Err=="+name)
	}
	add(os.IsTimeout(err), "IsTimeout")
	return slices.Concat(list, typeOf[*rma.OpError](err), typeOf[*net.OpError](err), typeOf[net.Error](err),
		typeOf[*actors.ReplyError](err),
		typeOf[*actors.RefusedError](err), typeOf[*endpoint.RefusedError](err), typeOf[*supervision.Failure](err),
		typeOf[x509.UnknownAuthorityError](err), typeOf[x509.CertificateInvalidError](err), typeOf[x509.HostnameError](err))
}

func typeOf[E error](err error) (list []string) {
	name := reflect.TypeFor[E]().String()
	if errors.As(err, new(E)) {
		list = append(list, "As("+name+")")
	}
	if _, ok := err.(E); ok { //nolint:errorlint // programs also assert types
		list = append(list, ".("+name+")")
	}
	return list
}

func parseMatches(text string) map[string][]string {
	matches := make(map[string][]string)
	for line := range strings.Lines(text) {
		title, list, _ := strings.Cut(line, "\t")
		matches[title] = strings.Fields(list)
	}
	return matches
}
