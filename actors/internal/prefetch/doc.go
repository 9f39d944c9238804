// Package prefetch asks the CPU to load cache lines. An address is only a hint: a stale or invalid one has no effect.
//
// Owner: nobody; the package has no state.
package prefetch
