package main

import (
	"railyard/actors"
	"railyard/rail"
	"railyard/rail/shm"
)

// This file is left out when the program is built against a baseline that has no package shm.
func init() {
	shareMemory = func(config *actors.Config) error {
		local, err := shm.Binding()
		config.Rails, config.Transports = append(config.Rails, local), []rail.Kind{shm.New()}
		return err
	}
}
