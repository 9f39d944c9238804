package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// patch is one change of a file in the copy: what was there, exactly once, is something else then.
type patch struct{ file, was, is string }

const (
	importRemote = `"github.com/asynkron/protoactor-go/remote"`
	importRails  = `remote "railyard/test/outside/upstream/rails"`
	spawnProbe   = "c.ActorSystem.Root.Spawn(actor.PropsFromProducer(func() actor.Actor { return probe }))"
)

// patches swap the remote. In each file that is the import, and that the system comes before its settings.
var patches = []patch{
	{"cluster/cluster_test_tool/cluster_fixture.go", importRemote, importRails},
	{"cluster/cluster_test_tool/cluster_fixture.go",
		"\tconfig := cluster.Configure(b.clusterName,", "\tsystem := actor.NewActorSystem()\n\tconfig := cluster.Configure(b.clusterName,"},
	{"cluster/cluster_test_tool/cluster_fixture.go", `remote.Configure("localhost", 0)`, "remote.Configure(system)"},
	{"cluster/cluster_test_tool/cluster_fixture.go", "config)\n\n\tsystem := actor.NewActorSystem()\n", "config)\n"},
	{"cluster/clusterproviders/automanaged/member_list_broadcast_test.go", importRemote, importRails},
	{"cluster/clusterproviders/automanaged/member_list_broadcast_test.go", `remote.Configure("localhost", 0)`, "remote.Configure(system)"},
	// Its provider asks the server that it is just starting, and again after 2 s.
	{"cluster/clusterproviders/automanaged/member_list_broadcast_test.go",
		"time.Sleep(500 * time.Millisecond)", "time.Sleep(3 * time.Second)"},
	{"cluster/cluster_test.go", "\t" + importRemote, "\t" + importRemote + "\n\t" + `rails "railyard/test/outside/upstream/rails"`},
	{"cluster/cluster_test.go", `remote.Configure("127.0.0.1", 0)`, "rails.Configure(system)"},
	// The test needs a dead letter. A local request that enters the mailbox before the actor has stopped times out instead.
	{"cluster/cluster_test_tool/pubsub_test.go",
		"member.ActorSystem.Root.Stop(pid2)", "suite.Require().NoError(member.ActorSystem.Root.StopFuture(pid2).Wait())"},
	// The grain uses the probe's context, which exists only once the probe has started.
	{"cluster/grain_context_test.go", spawnProbe,
		"c.ActorSystem.Root.Send(" + spawnProbe + ", 0)\n\t_, late := probe.GetNextMessage(time.Minute)\n\tassert.NoError(t, late)"},
	// It would go on waiting after its timeout.
	{"cluster/cluster_test_tool/wait_helper.go", "debug.PrintStack()", "debug.PrintStack()\n\t\t\treturn"},
}

// switchedOff are suites that this version of protoactor has as comments from their first line on. Over rails they run.
var switchedOff = []string{
	"cluster/cluster_test_tool/pubsub_member_test.go",
	"cluster/cluster_test_tool/pubsub_test.go",
}

// packages hold the tests that run.
var packages = []string{
	"cluster", "cluster/cluster_test_tool", "cluster/clusterproviders/automanaged",
}

// flake is a test that fails now and then whatever the remote.
type flake struct{ pkg, test, why string }

func (f flake) where() string { return f.pkg + " " + f.test }

var flaky = []flake{
	{"cluster", "TestPubSubBatchingTestSuite",
		"without any remote: a message that is canceled says that it is finished just before it says that it was canceled"},
}

// left are tests of the remote and the cluster that do not run over rails.
var left = []struct{ where, why string }{
	{"remote", "tests of protoactor's own remote from inside its package: its settings, kinds, serializers and status codes"},
	{"cluster TestCluster_Get", "skipped by protoactor itself"},
	{"cluster/clusterproviders/consul, etcd, zk", "need the service"},
	{"cluster/clusterproviders/k8s", "needs a Kubernetes cluster"},
}

// switchOn takes the comment off every line of a file.
func switchOn(root, file string) error {
	name := filepath.Join(root, filepath.FromSlash(file))
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if !strings.Contains(string(text), "\n//import (") {
		return fmt.Errorf("%s is not switched off: take it from the list", file)
	}
	_, code, _ := strings.Cut(string(text), "\n//import (")
	var on strings.Builder
	on.WriteString("package " + filepath.Base(filepath.Dir(name)) + "\n\nimport (")
	for line := range strings.Lines(code) {
		on.WriteString(strings.TrimPrefix(line, "//"))
	}
	return os.WriteFile(name, []byte(on.String()), 0o600)
}

// apply changes the copy in root.
func apply(root string, patches []patch) error {
	for _, p := range patches {
		name := filepath.Join(root, filepath.FromSlash(p.file))
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if n := strings.Count(string(text), p.was); n != 1 {
			return fmt.Errorf("%s has %d times what is to be changed: %q", p.file, n, p.was)
		}
		if err := os.WriteFile(name, []byte(strings.Replace(string(text), p.was, p.is, 1)), 0o600); err != nil {
			return err
		}
	}
	return nil
}
