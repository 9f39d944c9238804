//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"fmt"
	"slices"
	"strings"

	"railyard/rail"
)

// DescribeLibrary returns a line with the version of rdma-core, what is switched off on the devices of the verbs bindings to avoid its
// bugs, what that costs, and which version cures it. limited reports whether anything is. The text is empty without a verbs binding or
// without the library. It does not wait for a device's firmware.
func DescribeLibrary(bindings []rail.Binding) (text string, limited bool) {
	bindings = slices.DeleteFunc(slices.Clone(bindings), func(b rail.Binding) bool { return b.Kind != rail.KindVerbs })
	if len(bindings) == 0 {
		return "", false
	}
	lib, err := open()
	if err != nil {
		return "", false
	}
	var providers []string
	for _, device := range devicesOf(bindings) {
		provider := providerOf(driverOf(device))
		if provider != "" && !slices.Contains(providers, provider) {
			_ = lib.withDevice(device, func(uintptr) error { return nil }) // loads the providers, even if it fails
			providers = append(providers, provider)
		}
	}
	return describeLibrary(read(processMaps), providers)
}

// devicesOf returns the devices that verbs bindings may use. One that names only an address may use any.
func devicesOf(bindings []rail.Binding) (devices []string) {
	for _, b := range bindings {
		if b.Device != "" {
			devices = append(devices, b.Device)
			continue
		}
		ports, _ := list(sysfs) // empty after an error
		for _, p := range ports {
			devices = append(devices, p.Device)
		}
	}
	return devices
}

func describeLibrary(maps string, providers []string) (text string, limited bool) {
	library := loadedRelease(maps, "ibverbs")
	parts := []string{library.String()}
	for _, provider := range providers {
		r := loadedRelease(maps, provider)
		if r != library {
			parts = append(parts, fmt.Sprintf("the %s provider is from %s", provider, r))
		}
		for _, bug := range bugsIn(provider, r) {
			limited = true
			parts = append(parts, bug.describe(r))
		}
	}
	if !limited {
		parts = append(parts, "nothing is switched off")
	}
	return strings.Join(parts, "; "), limited
}

// describe says what is switched off in a release that has the bug, why, what that costs, and what cures it.
func (b libraryBug) describe(r release) string {
	cure := fmt.Sprintf("rdma-core %d.0 or later", b.fixed)
	if minor, ok := b.backports[r.major]; ok {
		cure = fmt.Sprintf("%s, or %d.0 or later", release{r.major, minor}, b.fixed)
	} else if !r.known() {
		cure += ", with the version in its file names"
	}
	return fmt.Sprintf("%s are switched off on %s, because %s: %s (cured by %s)", b.feature, b.provider, b.fault, b.cost, cure)
}
