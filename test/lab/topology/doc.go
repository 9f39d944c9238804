// Command topology generates sites of 3 to 5 hosts from seeds, and runs a node on each host. A site has one of eleven layouts, and may
// have bridges, a tunnel, a management network with any role, and secondary, shared, loopback and floating addresses. All hosts
// may have one service address, or one address towards their service processors. On two sites in seven, one host reaches the others
// through a NAT, forwarded ports or proxies; these get no random faults. It needs root or user namespaces.
//
//	go run ./test/lab/topology -seeds 200
//	RAILYARD_LOG=1 go run ./test/lab/topology -only 17 -v
//	go run ./test/lab/topology -only 17 -release v0.13.0
//
// Plain TCP is the oracle. A seed checks, in this order:
//   - a wildcard rail answers wherever a plain wildcard listener does;
//   - a healthy site has as many independent paths as its NICs allow, and raises no alert;
//   - when each physical NIC is unplugged in turn, exactly the sessions stop that check has said depend on it;
//   - a drained NIC is idle and is unplugged without a failover, and a drain is refused only for a peer's last path;
//   - under random cuts, renumbering and restarts, traffic flows within 3 s whenever plain TCP connects some permitted pair of addresses;
//   - the independent paths that both nodes report agree with the NICs' byte counters, and data keeps to the roles;
//   - an endpoint ends only when its peer was restarted;
//   - requests to a service address reach its backend, and those to a floating address its new owner, also if the old one has died.
//
// Hosts whose ARP or reverse path settings make NICs depend on each other are not held to the count of paths or to the absence of alerts.
// There, and with ECMP to an address on lo, check and drain may be more cautious than necessary, but never less.
//
// Time for which the nodes wait for a CPU is added to the 3 s, and explains a failover. The summary says how often that was needed.
//
// A seed fixes the network and the random choices, but not the timing. The nodes have default settings, except that they do not poll.
//
// Owner: a run owns its namespaces and processes. Start reading at spec_linux.go and run_linux.go.
package main
