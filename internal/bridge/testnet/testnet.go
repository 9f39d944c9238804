// Package testnet gives the simulators the network of an actorstest.Cluster, for faults that package actorstest does not offer.
//
// Owner: it has no state.
package testnet

import "railyard/rail/railtest"

// Cluster is an *actorstest.Cluster.
type Cluster interface{ Heal() }

// Of returns a cluster's network. Package actorstest sets it when it is initialized, since any exported way there would be public.
var Of func(Cluster) *railtest.Network
