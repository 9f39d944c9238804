package driver

import "railyard/endpoint/session"

// SetNIC does nothing, since the sessions of this release do not know which NIC they use.
func SetNIC(*session.Terms, string) {}
