package rail

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Role says when a binding carries data. It holds in both directions: a rail has the more restrictive role of its two ends.
type Role uint8

// The roles, from the least to the most restrictive.
const (
	// Active is the default.
	Active Role = iota
	// Standby stays connected, and carries data only while the active rails to the peer are down, or deliver far less than it would.
	Standby
	// ContactOnly lets nodes find each other, and never carries data.
	ContactOnly
)

var roleNames = []string{Active: "active", Standby: "standby", ContactOnly: "contact-only"}

// String returns "active", "standby" or "contact-only".
func (r Role) String() string {
	if r > ContactOnly {
		return fmt.Sprintf("role(%d)", uint8(r))
	}
	return roleNames[r]
}

// MarshalText implements encoding.TextMarshaler.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. The error wraps ErrBinding.
func (r *Role) UnmarshalText(text []byte) error {
	i := slices.Index(roleNames, strings.ToLower(string(text)))
	if i < 0 {
		return refuseRole(string(text))
	}
	*r = Role(i)
	return nil
}

// WithRole sets a binding's role.
func WithRole(r Role) BindingOption {
	return func(b *Binding) { b.Role = r }
}

// MaxConnections is the limit of Binding.Connections.
const MaxConnections = 16

// WithConnections asks for n connections on each pair of NICs that the binding is part of, for links that one flow cannot fill. The
// higher number of the two ends applies. Each connection is a rail; together they count as one path.
func WithConnections(n int) BindingOption {
	return func(b *Binding) { b.Connections = n }
}

func (b Binding) validateUse() error {
	switch {
	case b.Role > ContactOnly:
		return refuseRole(b.Role.String())
	case b.Connections < 0 || b.Connections > MaxConnections:
		return refuseConnections(strconv.Itoa(b.Connections))
	}
	return nil
}

func refuseRole(value string) error {
	return refuse("Role", value, "want active, standby or contact-only")
}

func refuseConnections(value string) error {
	return refuse("Connections", value, fmt.Sprintf("want a number from 1 to %d", MaxConnections))
}
