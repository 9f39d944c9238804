// Command page serves the admin page of a node with many peers and rails, for test/outside/browser to measure.
//
//	go run ./test/outside/page          # 200 synthetic peers with 5 rails each, whose figures change
//	go run ./test/outside/page --real   # as many real, idle peers, in a second process
//	go run ./test/outside/page --cluster # a member of a real cluster
//	go run ./test/outside/page --store  # a member whose durable messages keep failing
//	go run ./test/outside/page --node 127.0.0.1:7400 --admin 127.0.0.1:7480 # one real node
//
// It prints the page's URL. For each line on its standard input it then prints its CPU time in seconds, and it exits when the input ends.
package main
