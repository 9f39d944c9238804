// Package figure passes the measurements of a test program to a report, which prints each beside that of an earlier release.
package figure

import (
	"encoding/json"
	"errors"
	"log"
	"os"
)

// Variable is the environment variable that names the file in which a report collects a program's figures.
const Variable = "RAILYARD_FIGURES"

// Figure is one measurement.
type Figure struct {
	// Name is unique within a run, and ends with the unit.
	Name  string
	Value float64
	// Rate means that a higher value is better. Otherwise the value is a cost.
	Rate bool
	// Limit is the worst acceptable value, or 0 if there is none.
	Limit float64
	// Noise is the value below which differences mean nothing.
	Noise float64
}

// Check reports whether a program may pass with this figure, which is if it meets its limit. In a report, which marks a miss itself,
// Check records the figure and returns true. It ends the program if it cannot record it.
func (f Figure) Check() bool {
	name := os.Getenv(Variable)
	if name == "" {
		return f.meetsLimit()
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		err = errors.Join(json.NewEncoder(file).Encode(f), file.Close())
	}
	if err != nil {
		log.Fatalf("recording the figure %q: %v", f.Name, err)
	}
	return true
}

func (f Figure) meetsLimit() bool {
	if f.Rate {
		return f.Value >= f.Limit
	}
	return f.Limit == 0 || f.Value <= f.Limit
}
