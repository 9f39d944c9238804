package rail

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"railyard/internal/base/cause"
)

// Names of the built-in transports.
const (
	KindTCP   = "tcp"
	KindVerbs = "verbs"
)

// ErrBinding is wrapped by every error of Binding.Validate and ValidateBindings.
var ErrBinding = errors.New("rail: invalid binding")

// Binding selects a local NIC and the address at which peers reach it. Create one with [TCP], [Card] or [Verbs]; the zero value is
// invalid.
type Binding struct {
	// Kind is the transport's name: "tcp", "verbs", or that of a custom [Kind].
	Kind string
	// Address is the local address to listen on and dial from. For TCP it is "ip:port", where port 0 is ephemeral, "subnet:port", or
	// ":port" if Name selects the NIC. For verbs see [WiredAt]. A custom transport defines its own format.
	Address string
	// Advertise, if set, is the address that peers dial instead of Address, such as that of a NAT or TCP proxy.
	Advertise string
	// Name is the NIC's interface name, if known, or a pattern such as "eth*".
	Name string
	// Device and Port select the RDMA port of a verbs binding, such as "mlx5_0" and 1.
	Device string
	Port   int
	// Fabric holds the traffic class and the other network settings.
	Fabric Fabric
	// Plane optionally labels the network that the device is connected to; see [InPlane].
	Plane string
	// Role says when the device carries data.
	Role Role
	// Connections is the number of connections on each pair of NICs; see [WithConnections]. 0 means 1.
	Connections int
	// Exclude lists what a wildcard, subnet or pattern leaves out, joined by "+"; see [Excluding].
	Exclude string
}

// BindingOption is an option of [TCP], [Card] and [Verbs].
type BindingOption func(*Binding)

// Advertised makes peers dial address ("host:port") instead of the binding's own. Use it behind a NAT or TCP proxy.
func Advertised(address string) BindingOption {
	return func(b *Binding) { b.Advertise = address }
}

// TCP returns a binding for a local address such as "10.0.0.1:7400" or "[fd00::1]:7400". A zero or missing port is ephemeral.
// "localhost" is 127.0.0.1, ":7400" is every address (see [Binding.Wildcard]), and "10.0.0.0/16:7400" is every NIC with an address
// in that subnet. The address is validated when the node starts.
func TCP(address string, opts ...BindingOption) Binding {
	b := Binding{Kind: KindTCP, Address: withPort(address)}
	for _, opt := range opts {
		opt(&b)
	}
	return b
}

// Card returns a TCP binding for the first address of the named NIC, such as "eth1". A pattern such as "eth*" selects every NIC that
// matches. Port 0 is ephemeral. A NIC without an address uses the host's, such as one on "lo", wherever the kernel routes that over it.
// If the NIC is missing, its rails start when it appears.
func Card(name string, port uint16, opts ...BindingOption) Binding {
	b := Binding{Kind: KindTCP, Name: name, Address: ":" + strconv.Itoa(int(port))}
	for _, opt := range opts {
		opt(&b)
	}
	return b
}

// Follows reports whether the binding selects a NIC by name and follows its address.
func (b Binding) Follows() bool {
	return b.Kind == KindTCP && b.Name != "" && strings.HasPrefix(b.Address, ":")
}

// Verbs returns a binding for an RDMA port. Ports are numbered from 1. Connection setup uses TCP at the port's IP address; see
// [WiredAt].
func Verbs(device string, port int, opts ...BindingOption) Binding {
	b := Binding{Kind: KindVerbs, Device: device, Port: port}
	for _, opt := range opts {
		opt(&b)
	}
	return b
}

// WiredAt fixes the TCP port that a verbs binding uses for connection setup. By default it is ephemeral, and peers learn it over
// another rail. If several ports share a subnet and have no source rules, the node also listens on extra ports, which this does not fix.
func WiredAt(port uint16) BindingOption {
	return func(b *Binding) { b.Address = ":" + strconv.Itoa(int(port)) }
}

// withPort replaces "localhost", and adds ":0" to a bare IP address. Validate reports anything else that is wrong.
func withPort(address string) string {
	if host, _, _ := strings.Cut(address, ":"); strings.EqualFold(host, "localhost") {
		address = "127.0.0.1" + address[len(host):]
	}
	if ip, err := netip.ParseAddr(address); err == nil {
		return netip.AddrPortFrom(ip, 0).String()
	}
	return address
}

// String returns the address, or device/port for verbs.
func (b Binding) String() string {
	if b.Kind == KindVerbs {
		return b.Device + "/" + strconv.Itoa(b.Port)
	}
	if b.Follows() {
		return b.Name + b.Address
	}
	return b.Address
}

// Validate returns an error that wraps [ErrBinding] if a field is invalid. kinds lists the custom transports, whose address format
// is not checked.
func (b Binding) Validate(kinds ...string) error {
	if err := errors.Join(b.Fabric.validate(b.Kind), validatePlane(b.Plane), b.validateUse(), b.validateExclude()); err != nil {
		return err
	}
	switch {
	case b.Kind == KindTCP:
		return b.validateTCP()
	case b.Kind == KindVerbs:
		return b.validateVerbs()
	case b.Kind != "" && slices.Contains(kinds, b.Kind):
		if b.Address == "" {
			return refuse("Address", b.Address, "a "+b.Kind+" rail needs one")
		}
		return nil
	default:
		known := append([]string{KindTCP, KindVerbs}, kinds...)
		return refuse("Kind", b.Kind, "use one of "+strings.Join(known, ", "))
	}
}

func (b Binding) validateTCP() error {
	if b.Group() {
		return b.validateGroup()
	}
	if b.Follows() {
		return b.validateNamedNIC()
	}
	ap, err := netip.ParseAddrPort(b.Address)
	if err != nil {
		return refuse("Address", b.Address, `must be "ip:port" of a local NIC, such as "10.0.0.1:7400", with a port of up to 65535`)
	}
	if ap.Addr().IsMulticast() {
		return refuse("Address", b.Address, "must not be a multicast address")
	}
	if b.Device != "" || b.Port != 0 {
		return refuse("Device", b.String(), "only verbs rails name a device and port; tcp rails name an address")
	}
	if b.Advertise == "" {
		return nil
	}
	return validateAdvertise(b.Advertise)
}

func (b Binding) validateNamedNIC() error {
	if strings.ContainsAny(b.Name, "/ ") {
		return refuse("Name", b.Name, `must be a NIC name such as "eth1" ("railyard info" lists them)`)
	}
	if _, err := strconv.ParseUint(b.Address[1:], 10, 16); err != nil {
		return refuse("Address", b.Address, `with a NIC name it must be ":port", 0 to 65535`)
	}
	if b.Device != "" || b.Port != 0 {
		return refuse("Device", b.Device, "only verbs rails have an RDMA device (put a NIC name in Name)")
	}
	if b.Advertise == "" {
		return nil
	}
	return validateAdvertise(b.Advertise)
}

// validateAdvertise accepts host names, unlike Address: the peer resolves it, and a forwarder may well have one.
func validateAdvertise(address string) error {
	colon := strings.LastIndexByte(address, ':')
	if colon <= 0 {
		return refuse("Advertise", address, `must be "host:port"`)
	}
	host, port := strings.Trim(address[:colon], "[]"), address[colon+1:]
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return refuse("Advertise", address, "the port must be 1 to 65535")
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		return refuse("Advertise", address, "peers cannot dial an unspecified address")
	}
	if strings.ContainsAny(host, " /") || host == "" {
		return refuse("Advertise", address, "the host part is not a name or an address")
	}
	return nil
}

func (b Binding) validateVerbs() error {
	if b.Device == "" || strings.ContainsAny(b.Device, "/ ") {
		return refuse("Device", b.Device, `must be an RDMA device name such as "mlx5_0" ("railyard info" lists them)`)
	}
	if b.Port < 1 || b.Port > 254 {
		return refuse("Port", strconv.Itoa(b.Port), "must be 1 to 254")
	}
	if b.Address != "" {
		tcp, only := strings.CutPrefix(b.Address, ":")
		if _, err := strconv.ParseUint(tcp, 10, 16); err != nil || !only {
			return refuse("Address", b.Address, `for a verbs rail it must be ":port", 0 to 65535, the TCP port for connection setup`)
		}
	}
	if b.Advertise == "" {
		return nil
	}
	return validateAdvertise(b.Advertise)
}

// ValidateBindings checks each binding and that no two are the same rail. kinds is as for Validate.
func ValidateBindings(bindings []Binding, kinds ...string) error {
	seen := make(map[string]int, len(bindings))
	for i, b := range bindings {
		if err := b.Validate(kinds...); err != nil {
			return fmt.Errorf("rail %d: %w", i, err)
		}
		identity, fixed := b.identity()
		if !fixed {
			continue
		}
		if first, twice := seen[identity]; twice {
			return cause.Reword(ErrBinding, "rails %d and %d both use %s (each needs its own NIC or port)",
				first, i, b)
		}
		seen[identity] = i
	}
	if len(bindings) > 0 && !slices.ContainsFunc(bindings, func(b Binding) bool { return b.Role != ContactOnly }) {
		return cause.Reword(ErrBinding, "every rail is contact-only: name one that may carry data")
	}
	return nil
}

// identity returns a name that no other binding of the node may share. fixed is false for an ephemeral port, which cannot collide.
func (b Binding) identity() (name string, fixed bool) {
	if b.Kind != KindTCP {
		return b.Kind + " " + b.String() + " " + b.Fabric.GID, true
	}
	if b.Wildcard() {
		return b.Kind + " wildcard", true
	}
	if b.Follows() {
		return b.Kind + " card " + b.Name, true
	}
	ap, err := netip.ParseAddrPort(b.Address)
	if err != nil {
		return b.Kind + " " + b.Address, true
	}
	unmapped := netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
	return b.Kind + " " + unmapped.String(), ap.Port() != 0
}

func refuse(field, value, advice string) error {
	return cause.Reword(ErrBinding, "%s is %q: %s", field, value, advice)
}
