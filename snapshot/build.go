package snapshot

import (
	"cmp"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
)

// modulePath is this module, as build information names it. A release gives it another path than main has.
var modulePath = path.Dir(reflect.TypeFor[Build]().PkgPath())

// Build holds the program's version information.
type Build struct {
	// Version is the module version, else the VCS revision, else "unknown".
	Version string `json:"version"`
	// Revision and Time describe the commit, if known. Modified reports uncommitted changes.
	Revision string `json:"revision"`
	Time     string `json:"time"`
	Modified bool   `json:"modified"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// ThisBuild returns the running program's version information.
var ThisBuild = sync.OnceValue(func() Build {
	info, ok := debug.ReadBuildInfo()
	return buildOf(info, ok)
})

func buildOf(info *debug.BuildInfo, ok bool) Build {
	b := Build{Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if !ok {
		return b
	}
	version := ""
	if strings.HasPrefix(info.Main.Path+"/", modulePath+"/") { // a nested module, such as the replicator's, is in the same checkout
		version = versionOf(&info.Main)
		for _, s := range info.Settings {
			switch s.Key {
			case "vcs.revision":
				b.Revision = s.Value
			case "vcs.time":
				b.Time = s.Value
			case "vcs.modified":
				b.Modified = s.Value == "true"
			}
		}
	}
	for _, m := range info.Deps {
		if m.Path == modulePath {
			version = cmp.Or(versionOf(m), version)
		}
	}
	switch {
	case version != "":
		b.Version = version
	case b.Revision != "":
		b.Version = b.Revision[:min(12, len(b.Revision))]
		if b.Modified {
			b.Version += "+changes"
		}
	}
	b.Version = strings.TrimSpace(b.Version)
	return b
}

// versionOf follows a replace directive, beside which the required version is only a placeholder. A directory has no version.
func versionOf(m *debug.Module) string {
	if m = cmp.Or(m.Replace, m); m.Version == "(devel)" {
		return ""
	}
	return m.Version
}
