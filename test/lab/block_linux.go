package lab

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

func blockTable() *nftables.Table {
	return &nftables.Table{Family: nftables.TableFamilyIPv4, Name: "block"}
}

// Block drops the packets that arrive for an IPv4 address, or answers them with TCP resets. Unlike a Cut, it also works on loopback.
func (n *Namespace) Block(to netip.Addr, withReset bool) error {
	const destinationOffset = 16
	action := drop()
	if withReset {
		action = rule{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}
	}
	input := n.h.filter.AddChain(&chain{Name: "input", Table: n.h.filter.AddTable(blockTable()), Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter})
	return n.h.add(input, append(rule{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: destinationOffset, Len: 4},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: to.AsSlice()},
	}, action...))
}

// Unblock undoes all calls of Block.
func (n *Namespace) Unblock() error {
	n.h.filter.FlushTable(blockTable())
	return n.h.filter.Flush()
}
