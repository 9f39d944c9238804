// Package actorstest is for applications' tests: it runs several nodes in one test, on in-memory rails that the test can break.
//
//	c := actorstest.New(t, 2)
//	c.Node(1).System.Root.SpawnNamed(props, "echo")
//	reply, err := c.Node(0).System.Root.RequestFuture(c.Node(1).PID("echo"), request, time.Second).Result()
//
// [Cluster.Cut], [Cluster.Partition], [Cluster.Heal], [Cluster.Kill] and [Cluster.Restart] inject faults. The nodes are real ones and open
// no sockets, so inside [testing/synctest.Test] a 30 s outage takes milliseconds.
//
// [NewGrains] starts such nodes as a cluster of grains. A cluster that the test builds itself also runs in synctest, if its provider opens
// no socket.
//
// A local sender that meets a full bounded mailbox spins in protoactor, which stops synctest's clock. Remote senders do not.
//
// Owner: the test; its cleanup stops every node and actor that has not been killed.
package actorstest
