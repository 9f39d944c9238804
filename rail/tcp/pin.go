package tcp

import (
	"context"
	"errors"
	"syscall"

	"railyard/rail/nic"
)

// PinsToNIC reports that the node may ask this transport to bind a socket to a NIC.
func (k *Kind) PinsToNIC() bool { return true }

// withPin adds to a socket's setup the binding to the NIC that ctx names.
func withPin(ctx context.Context, next func(string, string, syscall.RawConn) error) func(string, string, syscall.RawConn) error {
	return func(network, address string, raw syscall.RawConn) error {
		return errors.Join(nic.Pin(ctx, raw), next(network, address, raw))
	}
}
