package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"railyard/internal/base/textfile"
)

// Finder lists the addresses of nodes.
type Finder interface {
	// Find returns "host:port" addresses, which may include this node's and several of one peer. An entry "a:7400,b:7400" groups
	// the addresses of one peer, so that a dead one causes no delay.
	Find(ctx context.Context) ([]string, error)
}

// Changing is a [Finder] that signals changes.
type Changing interface {
	Finder
	// Changed returns a channel that receives a value when the result of Find has changed. It is never closed.
	Changed() <-chan struct{}
}

// ErrNoName means that [DNS.Name] is empty.
var ErrNoName = errors.New("discovery: DNS.Name is empty")

// Static returns a [Finder] for a fixed list. It ignores blank entries and the white space around the others, so it takes the lines of a
// file as they are.
func Static(addresses ...string) Finder {
	var list static
	for _, address := range addresses {
		if address = strings.TrimSpace(textfile.Decode([]byte(address))); address != "" {
			list = append(list, address)
		}
	}
	return list
}

type static []string

func (s static) Find(context.Context) ([]string, error) { return slices.Clone(s), nil }

// DNS finds the nodes behind a name, one address each or several.
type DNS struct {
	// Name is looked up each time.
	Name string
	// Port is the nodes' port, for A and AAAA records. If it is 0, Name must have SRV records, as in "_railyard._tcp.example.org".
	Port uint16
	// Resolver defaults to net.DefaultResolver.
	Resolver *net.Resolver
}

// Find implements Finder.
func (d DNS) Find(ctx context.Context) ([]string, error) {
	if d.Name == "" {
		return nil, ErrNoName
	}
	r := d.Resolver
	if r == nil {
		r = net.DefaultResolver
	}
	var found []string
	if d.Port == 0 {
		_, records, err := r.LookupSRV(ctx, "", "", d.Name)
		if err != nil {
			return nil, fmt.Errorf("discovery: SRV lookup of %q: %w", d.Name, err)
		}
		for _, s := range records {
			found = append(found, net.JoinHostPort(strings.TrimSuffix(s.Target, "."), strconv.Itoa(int(s.Port))))
		}
		return found, nil
	}
	hosts, err := r.LookupHost(ctx, d.Name)
	if err != nil {
		return nil, fmt.Errorf("discovery: address lookup of %q: %w", d.Name, err)
	}
	for _, h := range hosts {
		found = append(found, net.JoinHostPort(h, strconv.Itoa(int(d.Port))))
	}
	return found, nil
}
