// Package mistakes makes the everyday mistakes of a user, with the library and the CLI, and checks what that user gets to read.
//
// testdata/texts.txt has the errors and log lines; go test -run . -update rewrites it. testdata/matches.txt has what errors.Is,
// errors.As and == found in the same errors on the last release. It is never rewritten here: run go test -run . -record in a checkout of
// that release.
package mistakes
