//go:build !linux

package cell

import "errors"

func onOneCPU(func() error) error { return errors.New("confining a process to one CPU needs Linux") }
