package raced

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Suppress makes the detector ignore the races that a file lists. The detector reads its options only at the start of a process, so
// Suppress executes the program again: call it first in TestMain. It returns at once without the detector, or if GORACE names a file.
func Suppress(file string) error {
	options := os.Getenv("GORACE")
	if !On || strings.Contains(options, "suppressions=") {
		return nil
	}
	path, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if err := os.Setenv("GORACE", fmt.Sprintf("%s suppressions=%q", options, path)); err != nil {
		return err
	}
	return syscall.Exec(program, os.Args, os.Environ())
}
