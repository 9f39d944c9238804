// Package reuse checks that what arrives is what was sent. Its seeded test passes memory of 1 B to 8 MiB to each function that takes some,
// for a local and for a remote receiver, and overwrites it as soon as the function returns, also at a deadline.
package reuse
