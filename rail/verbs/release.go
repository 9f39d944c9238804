//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// release is a version of rdma-core. The zero value means that it is unknown, and precedes every other.
type release struct{ major, minor int }

func (r release) known() bool { return r != release{} }

func (r release) compare(other release) int {
	return cmp.Or(cmp.Compare(r.major, other.major), cmp.Compare(r.minor, other.minor))
}

func (r release) String() string {
	if !r.known() {
		return "rdma-core of unknown version"
	}
	return fmt.Sprintf("rdma-core %d.%d", r.major, r.minor)
}

// versionedFile matches the names that rdma-core gives its libraries: two numbers for the interface, then two for the release, as in
// libibverbs.so.1.14.39.0. A larger release number, such as a date, is a vendor's own.
var versionedFile = regexp.MustCompile(`^lib\w+\.so\.1\.\d+\.(1?\d\d)\.(\d\d?)$`)

func releaseInName(path string) release {
	match := versionedFile.FindStringSubmatch(filepath.Base(path))
	if match == nil {
		return release{}
	}
	major, _ := strconv.Atoi(match[1]) // the pattern admits only small numbers
	minor, _ := strconv.Atoi(match[2])
	return release{major, minor}
}

// loadedRelease returns the release of a provider's code, or that of libibverbs if no such provider is loaded. No function of the
// library reports it, so it comes from the names of the files in maps, the text of /proc/self/maps. Those stay right after an upgrade has
// replaced the files. The library loads its providers when it first lists the devices.
func loadedRelease(maps, provider string) release {
	libraries := mappedFiles(maps, "libibverbs")
	if len(libraries) != 1 {
		return release{}
	}
	library := libraries[0]
	var releases []release
	for _, file := range mappedFiles(maps, "lib"+provider) {
		if filepath.Dir(file) == filepath.Join(filepath.Dir(library), "libibverbs") { // installed with it, and without a version of its own
			file = library
		}
		releases = append(releases, releaseInName(file))
	}
	if len(releases) == 0 {
		return releaseInName(library)
	}
	return slices.MinFunc(releases, release.compare)
}

// mappedFiles returns the paths of the mapped files that are a build of a library, such as libmlx5.so.1 or libmlx5-rdmav34.so.
func mappedFiles(maps, library string) (paths []string) {
	for line := range strings.Lines(maps) {
		_, path, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " /")
		path = "/" + strings.TrimSuffix(path, " (deleted)")
		name := filepath.Base(path)
		matches := strings.HasPrefix(name, library+".so") || strings.HasPrefix(name, library+"-")
		if matches && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}
