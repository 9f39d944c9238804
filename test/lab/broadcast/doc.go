// Command broadcast compares a group's broadcast with one get of the same data, between hosts that each have two NICs of 50 Mbit/s. It
// needs root or user namespaces.
//
//	go run ./test/lab/broadcast               every check, in about two minutes
//	go run ./test/lab/broadcast -run killed   those whose names match
//
// With a slow or killed member, the time counts until the other members have the data. The check "small" compares a broadcast of 4 KiB
// with an AskAll of as many bytes. It exits with 1 if a check fails. Times are only meaningful on an otherwise idle machine.
package main
