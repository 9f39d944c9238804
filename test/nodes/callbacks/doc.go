// Package callbacks puts a bug into each place that runs the application's code, and checks the effect against
// docs/reference/callbacks.md. It uses only exported names of the library. Each cell runs in virtual time, and in a process of its own,
// because it may crash or stop the clock.
package callbacks
