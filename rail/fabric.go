package rail

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Fabric holds the network settings of one binding. They apply to what this node sends, so set them at both ends.
// The zero value selects the defaults. TCP rails accept only DSCP.
type Fabric struct {
	// DSCP (0 to 63) marks the IP packets of a TCP or RoCE rail.
	DSCP uint8
	// TrafficClass is the whole traffic class byte of a verbs rail: DSCP × 4, plus the ECN bits. Set it or DSCP, not both.
	TrafficClass uint8
	// ServiceLevel (0 to 15) is the InfiniBand service level, or the VLAN priority on RoCE.
	ServiceLevel uint8
	// PKey is the InfiniBand partition key; its membership bit is ignored. 0 selects the first entry of the port's table.
	PKey uint16
	// GID selects the source GID by table index ("3") or by address ("10.1.0.5"). Empty selects the first routable RoCE v2 GID.
	// An index stands for the address that it holds when the node starts, since the kernel may move that to another.
	GID string
	// StrictOrdering turns off PCIe relaxed ordering for the application's registered memory.
	StrictOrdering bool
}

// WithFabric sets the binding's network settings.
func WithFabric(f Fabric) BindingOption {
	return func(b *Binding) { b.Fabric = f }
}

// Class returns the traffic class (TOS) byte that the settings select.
func (f Fabric) Class() uint8 { return f.TrafficClass | f.DSCP<<2 }

// CutFabric splits a rail as the tools accept it, such as "mlx5_0/1:7400,tc=106,sl=3", into the part before the first comma and
// the settings: dscp, tc, sl, pkey, gid, and ordering (strict or relaxed). The error wraps ErrBinding.
func CutFabric(text string) (string, Fabric, error) {
	parts := strings.Split(text, ",")
	var f Fabric
	seen := make(map[string]bool)
	for _, setting := range parts[1:] {
		name, value, _ := strings.Cut(setting, "=")
		name = strings.ToLower(strings.TrimSpace(name))
		if seen[name] {
			return "", Fabric{}, refuse("the setting", setting, "it is given twice")
		}
		seen[name] = true
		if err := f.set(name, strings.TrimSpace(value)); err != nil {
			return "", Fabric{}, err
		}
	}
	return strings.TrimSpace(parts[0]), f, nil
}

func (f *Fabric) set(name, value string) (err error) {
	switch name {
	case "dscp":
		f.DSCP, err = fabricNumber[uint8](name, value, maxDSCP)
	case "tc":
		f.TrafficClass, err = fabricNumber[uint8](name, value, 0xff)
	case "sl":
		f.ServiceLevel, err = fabricNumber[uint8](name, value, maxServiceLevel)
	case "pkey":
		f.PKey, err = fabricNumber[uint16](name, value, 0xffff)
	case "gid":
		f.GID, err = value, validateGID(value)
	case "ordering":
		if f.StrictOrdering = value == "strict"; !f.StrictOrdering && value != "relaxed" {
			err = refuse(name, value, "want strict or relaxed")
		}
	default:
		err = refuse("the setting", name,
			"want role, connections, plane, dscp, tc, sl, pkey, gid or ordering after a comma; name each rail separately")
	}
	return err
}

const (
	maxDSCP         = 63
	maxServiceLevel = 15
)

// fabricNumber parses a decimal number, or a hexadecimal one after 0x.
func fabricNumber[T uint8 | uint16](name, value string, limit T) (T, error) {
	base := 10
	digits, hex := strings.CutPrefix(strings.ToLower(value), "0x")
	if hex {
		base = 16
	}
	n, err := strconv.ParseUint(digits, base, 16)
	if err != nil || n > uint64(limit) {
		return 0, refuse(name, value, fmt.Sprintf("want a number from 0 to %d", limit))
	}
	return T(n), nil
}

func validateGID(gid string) error {
	_, notIndex := strconv.ParseUint(gid, 10, 8)
	if _, notAddress := netip.ParseAddr(gid); notIndex != nil && notAddress != nil {
		return refuse("Fabric.GID", gid, "want an index from 0 to 255, or an address of the port")
	}
	return nil
}

func (f Fabric) validate(kind string) error {
	switch {
	case f.DSCP > maxDSCP:
		return refuse("Fabric.DSCP", fmt.Sprint(f.DSCP), "want 0 to 63")
	case kind == KindTCP && f != Fabric{DSCP: f.DSCP}:
		return refuse("Fabric", fmt.Sprintf("%+v", f), "a TCP rail accepts only DSCP")
	case f.DSCP != 0 && f.TrafficClass != 0:
		return refuse("Fabric.TrafficClass", fmt.Sprint(f.TrafficClass), "it includes the DSCP: set only one of them")
	case f.ServiceLevel > maxServiceLevel:
		return refuse("Fabric.ServiceLevel", fmt.Sprint(f.ServiceLevel), "want 0 to 15")
	case f.GID != "":
		return validateGID(f.GID)
	}
	return nil
}
