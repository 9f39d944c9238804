//go:build guest

package verbs

import "testing"

// LimitPieces lowers the sizes of a window and a registration until the test ends.
func LimitPieces(t *testing.T, window, registration int) {
	oldWindow, oldRegistration := maxWindow, maxRegistration
	maxWindow, maxRegistration = window, registration
	t.Cleanup(func() { maxWindow, maxRegistration = oldWindow, oldRegistration })
}
