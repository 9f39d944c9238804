//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
)

// checkAccess returns why this process cannot open a device, or nil. It does not wait for the device's firmware.
func checkAccess(device string) error {
	lib, err := open()
	if err != nil {
		return err
	}
	return lib.withDevice(device, func(uintptr) error {
		if err := checkProvider(device); err != nil {
			return err
		}
		if file := deviceFile("/", device); file != "" {
			return checkDeviceFile(device, file)
		}
		return nil
	})
}

// whyUnlisted explains why libibverbs does not list a device that the kernel has. The library silently skips one without a device file
// (try_access_device in init.c), just as it skips one without a provider.
func whyUnlisted(root, device string) error {
	file := deviceFile(root, device)
	if file == "" {
		return fmt.Errorf("%s has no file in /dev/infiniband (is the module ib_uverbs loaded?): %w", device, ErrNoDeviceFile)
	}
	return cmp.Or(checkDeviceFile(device, file), fmt.Errorf("%s: %w", device, ErrNoProvider))
}

// deviceFile returns the path that a device's file should have, or "" if sysfs names none.
func deviceFile(root, device string) string {
	class := filepath.Join(root, "sys/class/infiniband_verbs")
	entries, _ := os.ReadDir(class) // empty without the module ib_uverbs
	for _, e := range entries {
		if read(class, e.Name(), "ibdev") == device {
			return filepath.Join(root, "dev/infiniband", e.Name())
		}
	}
	return ""
}

// checkDeviceFile opens the file, because a container's device rules do not show in its permissions.
func checkDeviceFile(device, file string) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("%s: %w: %w", device, err, ErrNoDeviceFile)
	}
	return f.Close()
}
