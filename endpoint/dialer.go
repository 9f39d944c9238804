package endpoint

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"railyard/internal/nic"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/wire"
)

// This file opens connections on a path.

// The limits of a connection that is not a rail. The first two equal those of a rail.
const (
	dialTimeout    = time.Second
	greetTimeout   = 2 * time.Second
	resolveTimeout = 2 * time.Second
)

// resolve returns the addresses of "host:port" in the IP families that sources have.
func resolve(ctx context.Context, address string, sources []paths.Address) (list []string, err error) {
	ctx, done := context.WithTimeout(ctx, resolveTimeout)
	defer done()
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	if err != nil {
		return nil, err
	}
	if host == "" { // this host, as in net.Dial
		host = "localhost"
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	for _, ip := range ips {
		if slices.ContainsFunc(sources, func(a paths.Address) bool { return paths.IP(a.Bound).Is4() == ip.Unmap().Is4() }) {
			list = append(list, netip.AddrPortFrom(ip.Unmap(), uint16(port)).String())
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%s resolves to %v, and no local address is of that IP family", host, ips)
	}
	return list[:min(len(list), paths.MaxAddresses)], nil
}

// dial connects on a path. The addresses of a host name are raced.
func (m *Manager) dial(ctx context.Context, d paths.Dial) (rail.Conn, error) {
	ctx, kind := nic.WithPin(ctx, d.NIC), m.cfg.Kinds[d.Kind]
	if paths.IP(d.To).IsValid() || !m.nics.OverIP(d.Kind) {
		return kind.Dial(ctx, d.From, d.To)
	}
	list, err := resolve(ctx, d.To, []paths.Address{{Bound: d.From}})
	if err != nil {
		return nil, err
	}
	won, errs := race(ctx, len(list), sourceStagger, func(ctx context.Context, i int) (rail.Conn, error) {
		return kind.Dial(ctx, d.From, list[i])
	})
	if len(won) == 0 {
		return nil, join(errs...)
	}
	for _, late := range won[1:] {
		late.Close()
	}
	return won[0], nil
}

// visit connects, calls talk, and closes the connection.
func (m *Manager) visit(ctx context.Context, d paths.Dial, talk func(rail.Conn) error) error {
	dialing, done := context.WithTimeout(ctx, dialTimeout)
	defer done()
	conn, err := m.dial(dialing, d)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, conn.Kill)()
	err = talk(conn)
	var certificate *tls.CertificateVerificationError
	var name x509.HostnameError
	if err != nil && ctx.Err() != nil && !errors.As(err, &certificate) && !errors.As(err, &name) {
		return ctx.Err() // we cut it off, so the error says nothing about the peer
	}
	return err
}

// ask reads the greeting of the node at the end of a path. tlsName is the host that its certificate must be for.
func (m *Manager) ask(ctx context.Context, d paths.Dial, tlsName string) (contact, error) {
	c := contact{address: d.To, dial: d}
	err := m.visit(ctx, d, func(conn rail.Conn) error {
		greeted, err := m.hear(conn, tlsName, m.cfg.RequireTLS)
		if err != nil {
			return fmt.Errorf("no Railyard handshake from %s: %w", d.To, err)
		}
		c.node = greeted.challenge.GetNode()
		c.incarnation, err = wire.ParseNodeID(greeted.challenge.GetIncarnation())
		return err
	})
	return c, err
}
