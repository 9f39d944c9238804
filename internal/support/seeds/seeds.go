// Package seeds has the flags with which every randomized test program chooses its runs: --from, --seeds and --for.
package seeds

import (
	"errors"
	"flag"
	"iter"
	"strconv"
	"time"
)

// Range is the seeds of one command.
type Range struct {
	From, Count uint64
	// Limit is the real time after which no further seed begins, or 0.
	Limit time.Duration
}

// Flags defines the flags in a set. count is the default of --seeds.
func (r *Range) Flags(flags *flag.FlagSet, count uint64) {
	r.Count = count
	flags.Uint64Var(&r.From, "from", 1, "the first `seed`")
	flags.Var((*positive)(&r.Count), "seeds", "the `number` of seeds")
	flags.Func("for", "begin no further seed after this `time` (default no limit)", func(text string) (err error) {
		if r.Limit, err = time.ParseDuration(text); r.Limit < 0 {
			return errors.New("it must not be negative")
		}
		return err
	})
}

// Over reports whether the limit has passed for a command that began at that time.
func (r *Range) Over(began time.Time) bool { return r.Limit > 0 && time.Since(began) >= r.Limit }

// All yields the seeds in order: at least one, and the others until the limit has passed.
func (r *Range) All() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		began := time.Now()
		for i := range r.Count {
			if i > 0 && r.Over(began) || !yield(r.From+i) {
				return
			}
		}
	}
}

type positive uint64

func (p *positive) String() string { return strconv.FormatUint(uint64(*p), 10) }

func (p *positive) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n == 0 {
		return errors.New("it must be a positive number")
	}
	*p = positive(n)
	return nil
}
