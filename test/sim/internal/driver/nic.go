package driver

import "railyard/endpoint/session"

// SetNIC names a connection's local NIC.
func SetNIC(terms *session.Terms, name string) { terms.NIC = name }
