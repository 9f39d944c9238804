package rail

import (
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ParseBinding parses and validates a rail as the tools accept it:
//
//	10.0.0.1:7400  [fd00::1]:7400  localhost:0   an address
//	:7400  0.0.0.0:7400                          every address, and a rail on every usable NIC
//	10.0.0.0/16:7400  [fd00::/48]:7400           every NIC in a subnet
//	eth1  eth1:7400  eth*:7400                   NICs by name or pattern
//	mlx5_0/1  mlx5_0/1:7400                      an RDMA port
//
// Settings follow after commas: role=active|standby|contact-only, connections=N, plane=LABEL, exclude=PATTERN+SUBNET+..., and those of
// [CutFabric]. The error wraps ErrBinding.
func ParseBinding(text string) (Binding, error) {
	parts := strings.Split(text, ",")
	rest, seen := []string{parts[0]}, make(map[string]bool)
	var settings Binding
	for _, part := range parts[1:] {
		name, value, _ := strings.Cut(part, "=")
		name = strings.ToLower(strings.TrimSpace(name))
		switch known, err := settings.set(name, strings.TrimSpace(value)); {
		case err != nil:
			return Binding{}, err
		case !known:
			rest = append(rest, part)
		case seen[name]:
			return Binding{}, refuse("the setting", part, "it is given twice")
		}
		seen[name] = true
	}
	where, fabric, err := CutFabric(strings.Join(rest, ","))
	if err != nil {
		return Binding{}, err
	}
	b, err := parseDevice(where)
	if err != nil {
		return Binding{}, err
	}
	b.Plane, b.Role, b.Connections, b.Exclude, b.Fabric = settings.Plane, settings.Role, settings.Connections, settings.Exclude, fabric
	return b, b.Validate()
}

// set applies one setting, and reports whether it is one of the binding's own.
func (b *Binding) set(name, value string) (known bool, err error) {
	switch name {
	case "plane":
		if b.Plane = value; value == "" {
			err = refuse(name, value, "give one label, as in plane=a")
		}
	case "exclude":
		if b.Exclude = value; value == "" {
			err = refuseExclude(value)
		}
	case "role":
		err = b.Role.UnmarshalText([]byte(value))
	case "connections":
		if b.Connections, err = strconv.Atoi(value); err != nil || b.Connections < 1 {
			err = refuseConnections(value)
		}
	default:
		return false, nil
	}
	return true, err
}

// maxNICName is the length of the longest interface name on Linux.
const maxNICName = 15

func parseDevice(text string) (Binding, error) {
	b := TCP(text)
	if b.Group() {
		return b, nil
	}
	if device, rest, rdma := strings.Cut(text, "/"); rdma {
		port, tcp, wired := strings.Cut(rest, ":")
		n, err := strconv.ParseUint(port, 10, 8)
		if _, notIP := netip.ParseAddr(device); err != nil || notIP == nil {
			return Binding{}, refuse("the rail", text, "an RDMA port is DEVICE/PORT, and a subnet is written as in 10.0.0.0/16:7400")
		}
		if !wired {
			return Verbs(device, int(n)), nil
		}
		at, err := strconv.ParseUint(tcp, 10, 16)
		if err != nil {
			return Binding{}, refuse("the rail", text, "its wire-up takes a TCP port, DEVICE/PORT:TCP")
		}
		return Verbs(device, int(n), WiredAt(uint16(at))), nil
	}
	name, port, hasPort := strings.Cut(b.Address, ":")
	initial, _ := utf8.DecodeRuneInString(name)
	if pattern := isPattern(name) && initial != '['; !pattern && (!unicode.IsLetter(initial) || len(name) > maxNICName) {
		return b, nil
	}
	if b = Card(name, 0); hasPort {
		b.Address = ":" + port
	}
	return b, nil
}

// InPlane labels the network that a binding is connected to. Bindings with the same label are paired first, whatever the routes say,
// and bindings with different labels are never paired.
func InPlane(label string) BindingOption {
	return func(b *Binding) { b.Plane = label }
}

const maxPlane = 64

func validatePlane(label string) error {
	if len(label) > maxPlane || !utf8.ValidString(label) || strings.ContainsFunc(label, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return refuse("Plane", label, "want at most 64 bytes of printable text")
	}
	return nil
}
