package etcd

import grains "railyard/actors/grain"

// The upgrade test replaces this file to build a member of an earlier release.
var newLookup = grains.Lookup
