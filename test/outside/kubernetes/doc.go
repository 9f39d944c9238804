// Package kubernetes tests the manifests in docs/deploy with a real API server: one for membership.Join, and one for protoactor's provider.
//
//	go test -C test/outside/kubernetes -tags kubernetes -v .
//
// It needs kube-apiserver and etcd on PATH (conda-forge has kubernetes-server and etcd), and Linux user namespaces. Both servers listen
// on loopback. The test stands in for the controllers, DNS and the kubelet: it creates the pods, runs a process for each with
// the pod's host name, environment and service account, and reports their status.
//
// It has run with kube-apiserver 1.34, with RBAC and the restricted pod security standard.
//
// The build tag keeps client-go out of the checks that cover every module.
package kubernetes
