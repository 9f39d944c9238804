// Command terminal sees `railyard top` as people do: in a terminal, which is tmux's.
//
//	go run ./test/outside/terminal
//
// It serves two looks at a node (cmd/railyard/internal/top/testdata), starts the tool in 80×24, and compares the screen with the
// golden files of the package's own tests; then it makes the terminal 200×50 and compares again, without starting anew; then with
// NO_COLOR, where no color may be sent; and it sees that q ends the tool, with the screen as it was before.
//
// Exit codes: 0 all of it held, 1 something did not. Without tmux it fails.
//
// Owner: main; the tmux server, which has a socket of its own, ends with it.
package main
