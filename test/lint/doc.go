// Package lint tests the project rules that no linter covers: import walls between packages, determinism of the pure packages, and that
// the links and names in the documentation exist.
//
// A rule is a function from source files to findings. Each runs on the whole tree, and on a snippet that violates it.
package lint
