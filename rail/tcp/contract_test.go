package tcp_test

import (
	"testing"

	"railyard/rail/railtest/contract"
	"railyard/rail/tcp"
)

func loopback(*testing.T) contract.Fixture {
	return contract.Fixture{Kind: tcp.New(tcp.Config{}), Bind: "127.0.0.1:0", Local: "127.0.0.1", Nowhere: "127.0.0.1:1"}
}

func TestContract(t *testing.T) { contract.Run(t, loopback) }

func TestContractIPv6(t *testing.T) {
	contract.Run(t, func(*testing.T) contract.Fixture {
		return contract.Fixture{
			Kind:    tcp.New(tcp.Config{Congestion: tcp.KeepSystem, NotSent: -1}),
			Bind:    "[::1]:0",
			Local:   "[::1]:0",
			Nowhere: "[::1]:1",
		}
	})
}
