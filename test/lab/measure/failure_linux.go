package main

import (
	"errors"
	"sync"
)

// failure is the value with which try panics.
type failure struct{ error }

// try ends the running check at an error. In a node, it ends the process.
func try(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](v T, err error) T {
	try(err)
	return v
}

// attempt returns the error with which try ended f, or nil.
func attempt(f func()) (err error) {
	defer func() {
		p := recover()
		if failed, ok := p.(failure); ok {
			err = failed.error
		} else if p != nil {
			panic(p)
		}
	}()
	f()
	return nil
}

// together calls f(0) to f(n-1) concurrently. When all have ended, it returns their results or passes their errors to try.
func together[T any](n int, f func(i int) T) []T {
	results, errs := make([]T, n), make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() {
			errs[i] = attempt(func() { results[i] = f(i) })
		})
	}
	running.Wait()
	try(errors.Join(errs...))
	return results
}
