package main

import (
	"fmt"
	"testing"

	"golang.org/x/mod/module"
)

func TestOnlyImportsAndModulePathsAreRewritten(t *testing.T) {
	to := module.Version{Path: "example.com/Yard/v2", Version: "v2.0.1"}
	const source = "package p\n\nimport (\n\t. \"%s/wire\"\n\n\t\"railyards/x\"\n)\n\nconst alpn, descriptor = \"railyard/1\", \"railyard/wire\"\n"
	got, err := rewriteImports("p.go", fmt.Appendf(nil, source, sourcePath), to)
	if want := fmt.Sprintf(source, to.Path); err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
	const goMod = "module %[1]s/bench\n\nrequire %[1]s %[2]s\n\nreplace %[1]s => ../\n"
	got, err = rewriteGoMod("go.mod", fmt.Appendf(nil, goMod, sourcePath, "v0.0.0"), to)
	if want := fmt.Sprintf(goMod, to.Path, to.Version); err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

func TestPathsAndVersionsAreChecked(t *testing.T) {
	for in, valid := range map[[2]string]bool{
		{"example.com/y", "v1.2.3-rc.1"}: true, {"example.com/y/v2", "v2.0.0"}: true,
		{"example.com/y", "v2.0.0"}: false, {"example.com/y", "1.0.0"}: false, {"example.com/y", "v1.0"}: false,
		{"example.com/y", "v1.0.0+x"}: false, {"yard", "v1.0.0"}: false, {"https://example.com/y", "v1.0.0"}: false, {"", ""}: false,
	} {
		r := release{module: module.Version{Path: in[0], Version: in[1]}}
		if err := r.check(nil); (err == nil) != valid {
			t.Errorf("%v: %v", in, err)
		}
	}
}
