package lint

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// layers says which of the library's packages each entry of internal may import, besides its own. A name that ends in a slash stands for
// a whole group. The modules that a package may import are its own matter; see internalModules.
var layers = map[string][]string{
	"base":       {},
	"protoactor": {"internal/base/", "rma"},
	"steering": {"internal/base/", "wire/feature", "internal/bridge/sessionapi", "wire", "supervision", "rail",
		"endpoint/session"},
	"flow": {"internal/base/", "wire/feature", "internal/bridge/sessionapi", "wire", "rma", "endpoint/session"},
	// Each bridge imports only what it bridges; see bridged.
	"bridge":   {"internal/base/"},
	"problems": {"snapshot"},
	"support":  {"rma"},
}

// bridged is what each package of internal/bridge may import besides internal/base.
var bridged = map[string][]string{
	"feature":    {"wire"},
	"groupapi":   {},
	"hostapi":    {"wire", "wire/feature", "internal/bridge/sessionapi", "endpoint/flow/outbound", "endpoint/flow/presence"},
	"sessionapi": {},
	"testnet":    {"rail/railtest"},
	"verbsapi":   {"rail", "rma"},
}

// leaves are the packages that lie below the session or rail, although their group reaches higher. Each may import only what is listed.
var leaves = map[string][]string{
	"endpoint/session/sched": {},
	"rail/paths":             {"internal/base/escape"},
	"rail/nic":               {"rail/paths"},
	"endpoint/flow/presence": {"wire"},
}

// internalModules are the other modules that a package of internal, or any below it, may import. The nearest entry applies.
var internalModules = map[string][]string{
	"internal/base/loglimit":       {zap},
	"internal/base/mem":            {xsys},
	"rail/splice":                  {xsys},
	"internal/bridge/groupapi":     {protoactor},
	"internal/protoactor":          {protoactor, protobuf},
	"internal/protoactor/callback": {protoactor},
	"internal/protoactor/local":    {protoactor},
	"rail/nic":                     {netlink, xsys},
	"rail/paths":                   {protobuf},
	"internal/support":             {protoactor, protobuf, xsys},
}

// layerWall returns the wall of a package below internal, and whether its group is known.
func layerWall(dir string) (w wall, known bool) {
	group, name, _ := strings.Cut(strings.TrimPrefix(dir, "internal/"), "/")
	w.own, known = layers[group]
	leaf, isLeaf := leaves[dir]
	switch {
	case isLeaf:
		w.own = leaf
	case group == "bridge":
		w.own = slices.Concat(w.own, bridged[name])
	case group == "protoactor": // without remoting, which links gRPC
		w.own = slices.Concat(w.own, []string{"internal/protoactor", "internal/protoactor/callback"})
	default:
		w.own = slices.Concat(w.own, []string{"internal/" + group + "/"})
	}
	for ; dir != "." && w.modules == nil; dir = path.Dir(dir) {
		w.modules = internalModules[dir]
	}
	return w, known
}

func TestInternalHasAtMostEightEntries(t *testing.T) { assert.LessOrEqual(t, len(layers), 8) }

func TestLayersCatch(t *testing.T) {
	importing := func(name, dir, imported, want string) snippet {
		return snippet{name, dir + "/x.go", "package x\nimport _ \"" + imported + "\"", want}
	}
	const refused = "must not import"
	catches(t, wallsOf, []snippet{
		importing("a new entry", "internal/gadget", "sync", "no wall is written down"),
		importing("within base", "internal/base/x", "railyard/internal/base/mem", ""),
		importing("base imports the library", "internal/base/x", "railyard/wire", refused),
		importing("base imports protoactor", "internal/base/x", protoactor+"/actor", refused),
		importing("the hooks import rma", "internal/protoactor/local", "railyard/rma", ""),
		importing("the hooks import a rail", "internal/protoactor/local", "railyard/rail", refused),
		importing("the hooks link gRPC", "internal/protoactor/local", "railyard/internal/protoactor/remoting", refused),
		importing("steering imports the session", "endpoint/railset", "railyard/endpoint/session", ""),
		importing("steering imports the endpoint", "endpoint/railset", "railyard/endpoint", refused),
		importing("steering imports flow control", "endpoint/railset", "railyard/endpoint/flow/outbound", refused),
		importing("the scheduler imports a rail", "endpoint/session/sched", "railyard/rail", refused),
		importing("flow control imports a rail", "endpoint/flow/outbound", "railyard/rail", refused),
		importing("a bridge imports another's side", "wire/feature", "railyard/rail", refused),
		importing("the problems import a node", "admin/problems", "railyard/actors", refused),
		importing("support imports a node", "internal/support/x", "railyard/actors", refused),
		importing("the library imports support", "endpoint", "railyard/internal/support/clock", refused),
		importing("a layer imports support", "endpoint/flow/outbound", "railyard/internal/support/clock", refused),
	})
}
