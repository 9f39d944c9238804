// Command page serves the admin page of a node with many peers and rails, for test/browser to measure.
//
//	go run ./test/page          # 200 synthetic peers with 5 rails each, whose figures change
//	go run ./test/page --real   # as many real, idle peers, in a second process
//	go run ./test/page --cluster # a member of a real cluster
//	go run ./test/page --node 127.0.0.1:7400 --admin 127.0.0.1:7480 # one real node
//
// It prints the page's URL. For each line on its standard input it then prints its CPU time in seconds, and it exits when the input ends.
package main
