package lab

import (
	"encoding/binary"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// This file translates IPv4 addresses, as a NAT router or kube-proxy does.

// Offsets in the IPv4 and TCP headers.
const sourceOffset, destinationOffset, portOffset = 12, 16, 2

// Masquerade gives the connections from a subnet that pass the namespace the address of the interface on which they leave it.
func (n *Namespace) Masquerade(from netip.Prefix) error {
	return n.translate("post", nftables.ChainHookPostrouting, append(inSubnet(sourceOffset, from), &expr.Masq{}))
}

// ForwardPort redirects the TCP connections that arrive for one address and port.
func (n *Namespace) ForwardPort(from, to netip.AddrPort) error {
	return n.translate("pre", nftables.ChainHookPrerouting, redirect(from, to))
}

// ForwardOwn redirects and masquerades the namespace's own TCP connections to one address and port.
func (n *Namespace) ForwardOwn(from, to netip.AddrPort) error {
	if err := n.translate("out", nftables.ChainHookOutput, redirect(from, to)); err != nil {
		return err
	}
	const redirected = 1 << 5 // IPS_DST_NAT
	mask := binary.NativeEndian.AppendUint32(nil, redirected)
	return n.translate("post", nftables.ChainHookPostrouting, rule{
		&expr.Ct{Register: 1, Key: expr.CtKeySTATUS},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: mask, Xor: make([]byte, 4)},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: make([]byte, 4)},
		&expr.Masq{},
	})
}

func (n *Namespace) translate(name string, hook *nftables.ChainHook, r rule) error {
	table := n.h.filter.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "nat"})
	return n.h.add(n.h.filter.AddChain(&chain{Name: name, Table: table, Type: nftables.ChainTypeNAT, Hooknum: hook,
		Priority: nftables.ChainPriorityNATDest}), r)
}

func inSubnet(offset uint32, p netip.Prefix) rule {
	mask := binary.BigEndian.AppendUint32(nil, ^uint32(0)<<(32-p.Bits()))
	return rule{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 4},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: mask, Xor: make([]byte, 4)},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: p.Masked().Addr().AsSlice()},
	}
}

func redirect(from, to netip.AddrPort) rule {
	return append(inSubnet(destinationOffset, netip.PrefixFrom(from.Addr(), 32)),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: portOffset, Len: 2},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.BigEndian.AppendUint16(nil, from.Port())},
		&expr.Immediate{Register: 1, Data: to.Addr().AsSlice()},
		&expr.Immediate{Register: 2, Data: binary.BigEndian.AppendUint16(nil, to.Port())},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1, RegProtoMin: 2},
	)
}
