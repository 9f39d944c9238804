// Package etcd tests protoactor's cluster over rails, with a real etcd from PATH as its provider.
//
//	go test -C test/outside/etcd -v .
package etcd
