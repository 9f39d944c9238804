// Package protoactor holds everything that depends on the version of protoactor-go or on its private fields. The rest of the library
// uses only names that all supported versions share; docs/compatibility.md lists those versions.
//
// Names and fields are looked up once, at start-up. Call [Check] before anything else.
package protoactor

import "errors"

// Check returns an error if the protoactor-go in this build lacks something that this package uses.
func Check() error { return errors.Join(errInside, errLayout, errNextID, errJSON) }
