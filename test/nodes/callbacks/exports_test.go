package callbacks

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// covered maps each exported function type, function field and interface to the place that tests it.
var covered = map[string]string{
	"actors.Config.Setup": "Setup", "actors.Config.Authorize": "Authorize", "actors.Serializer": "Decode", "actors.Tracer": "Tracer",
	"actors.Config.RailProps": "RailProps", "actors.Config.TransportProps": "TransportProps",
	"endpoint.Config.RailProps": "RailProps", "endpoint.Config.TransportProps": "TransportProps",
	"actors.LeaseOption": "an option", "rma.Option": "an option", "rail.BindingOption": "an option",
	"supervision.Policy": "Policy", "supervision.PolicyFunc": "Policy",
	"discovery.Finder": "a Keeper's finder", "discovery.Changing": "a Keeper's finder", "discovery.Connector": "a Keeper's finder",
	"group.Config.OnEvent": "OnEvent",
	"rail.Kind":            "Dial", "rail.Listener": "Accept",
}

// noPlace has the reason for each of the others. A key also stands for the names below it.
var noPlace = map[string]string{
	"actors/actorstest": "a test kit", "rail/railtest": "a test kit", "rail/faultproxy": "a test kit",
	"rail/railtest/contract": "a test kit", "rail/railtest/rkeys": "a test kit",
	"admin/problems": "plumbing", "endpoint/flow/outbound": "plumbing", "endpoint/flow/presence": "plumbing", "endpoint/railset": "plumbing",
	"rail/nic": "plumbing", "rail.PortTable": "plumbing", "rail.Prober": "plumbing", "rail.Splitter": "plumbing", "rail.HCATester": "plumbing",
	"endpoint/session": "plumbing", "endpoint.Host": "plumbing", "endpoint.Config.Look": "plumbing",
	"rail.Config": "plumbing", "rail.DevicesConfig": "plumbing", "rail.LinkSource": "plumbing", "rail.Joiner": "plumbing",
	"rail.Link": "plumbing", "rail.SessionLink": "plumbing", "rail.Placer": "plumbing", "rail.Direct": "plumbing",
	"rma.Canceler": "plumbing", "rma.PID": "it is *actor.PID",

	"rail.Conn": connection, "rail.KeptAlive": connection, "rail.LossCounter": connection,
	"rail.OneSided": connection, "rail.Securable": connection, "rail.SecurableKind": connection, "rail.Classed": connection,

	"supervision.StrategyConfig":         "it runs in the application's own supervisor",
	"discovery/memberlist.Config.Change": "it runs in the caller, before anything has started",
	"admin.Config.Look":                  server, "admin.Panel": server, "admin.Drainer": server, "admin.Dropper": server,

	"actors/durable.Message": constraint, "actors/durable.Kinds": constraint, "actors/topic.Subscriber": constraint,
	"actors/durable.Store.Fault": "a test kit", "actors.StoreMonitor": "plumbing",
}

const (
	constraint = "it only restricts a type, and the application cannot implement it"
	connection = "a part of a transport's connection, whose panics the tests of packages rail and endpoint cover"
	server     = "it runs in the dashboard's server, and not in the node"
)

func TestEachExportedCallbackHasAPlace(t *testing.T) {
	exported := exportedCallbacks(t)
	used := make(map[string]bool)
	for _, name := range exported {
		if place, ok := covered[name]; ok {
			assert.True(t, slices.Contains(placeNames(), place), "%s: no place is named %q", name, place)
			used[name] = true
			continue
		}
		key := name
		for noPlace[key] == "" && strings.Contains(key, ".") {
			key = key[:strings.LastIndex(key, ".")]
		}
		used[key] = true
		assert.NotEmpty(t, noPlace[key], "%s needs a place, and a row in the manual", name)
	}
	for _, list := range []map[string]string{covered, noPlace} {
		for name := range list {
			assert.True(t, used[name], "%s is not exported", name)
		}
	}
}

func placeNames() (names []string) {
	for _, p := range places {
		names = append(names, p.name)
	}
	return names
}

// exportedCallbacks returns names such as "actors.Tracer" and "group.Config.OnEvent", for all packages that users can import.
func exportedCallbacks(t *testing.T) (names []string) {
	const root = "../../.."
	require.NoError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path == root:
			return err
		case d.IsDir() && (d.Name()[0] == '.' || slices.Contains([]string{"internal", "test", "cmd", "examples", "bench", "tools"}, d.Name())):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err == nil && ast.FileExports(file) {
			names = append(names, callbacksIn(strings.TrimPrefix(filepath.Dir(path), root+"/"), file)...)
		}
		return err
	}))
	return names
}

func callbacksIn(dir string, file *ast.File) (names []string) {
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.TypeSpec)
		if !ok || !spec.Name.IsExported() {
			continue
		}
		name := dir + "." + spec.Name.Name
		fields, isStruct := spec.Type.(*ast.StructType)
		if !isStruct {
			if runsCode(spec.Type) {
				names = append(names, name)
			}
			continue
		}
		for _, field := range fields.Fields.List {
			for _, id := range field.Names {
				if runsCode(field.Type) {
					names = append(names, name+"."+id.Name)
				}
			}
		}
	}
	return names
}

// runsCode reports whether a type is or contains a function or an interface.
func runsCode(t ast.Expr) bool {
	for node := range ast.Preorder(t) {
		switch node.(type) {
		case *ast.FuncType, *ast.InterfaceType:
			return true
		}
	}
	return false
}
