//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"fmt"
	"runtime"
	"sync"
	"syscall"
	"unsafe"

	"github.com/ebitengine/purego"
)

// libraryName names the version of the binary interface that layout.go describes.
const libraryName = "libibverbs.so.1"

// library holds the addresses of the functions that are called by name. The data path goes through the device context's
// own table (layout.go).
type library struct {
	deviceList, freeDeviceList, deviceName, openDevice, closeDevice uintptr
	queryPort, queryDevice                                          uintptr
	allocPD, freePD                                                 uintptr
	createChannel, destroyChannel, createCQ, destroyCQ              uintptr
	getEvent, ackEvents                                             uintptr
	getAsync, ackAsync                                              uintptr
	register, registerAt, deregister                                uintptr
	createQP, modifyQP, destroyQP                                   uintptr
}

// open loads the library once, and returns the same result to every caller.
var open = sync.OnceValues(func() (*library, error) { return openLibrary(libraryName) })

func openLibrary(name string) (*library, error) {
	handle, err := purego.Dlopen(name, purego.RTLD_NOW|purego.RTLD_GLOBAL)
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", ErrNoLibrary, err)
	}
	if errnoLocation() == 0 {
		return nil, fmt.Errorf("%w (the C library lacks __errno_location)", ErrNoLibrary)
	}
	l := &library{}
	for symbol, to := range map[string]*uintptr{
		"ibv_get_device_list": &l.deviceList, "ibv_free_device_list": &l.freeDeviceList,
		"ibv_get_device_name": &l.deviceName, "ibv_open_device": &l.openDevice, "ibv_close_device": &l.closeDevice,
		"ibv_query_port": &l.queryPort, "ibv_query_device": &l.queryDevice,
		"ibv_alloc_pd": &l.allocPD, "ibv_dealloc_pd": &l.freePD,
		"ibv_create_comp_channel": &l.createChannel, "ibv_destroy_comp_channel": &l.destroyChannel,
		"ibv_create_cq": &l.createCQ, "ibv_destroy_cq": &l.destroyCQ,
		"ibv_get_async_event": &l.getAsync, "ibv_ack_async_event": &l.ackAsync,
		"ibv_get_cq_event": &l.getEvent, "ibv_ack_cq_events": &l.ackEvents,
		"ibv_reg_mr": &l.register, "ibv_dereg_mr": &l.deregister,
		"ibv_create_qp": &l.createQP, "ibv_modify_qp": &l.modifyQP, "ibv_destroy_qp": &l.destroyQP,
	} {
		if *to, err = purego.Dlsym(handle, symbol); err != nil {
			return nil, fmt.Errorf("%s lacks %s, is it from rdma-core? %w (%w)", name, symbol, ErrNoLibrary, err)
		}
	}
	l.registerAt, _ = purego.Dlsym(handle, "ibv_reg_mr_iova2") // registerFresh reports its absence
	return l, nil
}

// Available returns nil if the library can be loaded, and otherwise an error that wraps ErrNoLibrary. It does not check for devices.
func Available() error {
	_, err := open()
	return err
}

// errnoLocation returns the address of the C function that finds the calling thread's errno.
var errnoLocation = sync.OnceValue(func() uintptr {
	f, _ := purego.Dlsym(purego.RTLD_DEFAULT, "__errno_location") // openLibrary reports its absence
	return f
})

// callWithErrno calls a function and returns the errno that it set, which purego does not capture on Linux.
//
//go:uintptrescapes
func callWithErrno(f uintptr, args ...uintptr) (uintptr, syscall.Errno) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	location, _, _ := purego.SyscallN(errnoLocation())
	errno := *(**int32)(unsafe.Pointer(&location))
	*errno = 0
	result, _, _ := purego.SyscallN(f, args...)
	return result, syscall.Errno(*errno)
}

// pointer makes a control call that returns a pointer, or null with errno set.
//
//go:uintptrescapes
func pointer(what string, f uintptr, args ...uintptr) (uintptr, error) {
	p, errno := callWithErrno(f, args...)
	if p == 0 {
		return 0, &CallError{Call: what, Errno: errno}
	}
	return p, nil
}

// control makes a control call that returns 0, an error number, or -1 with errno set. Like pointer, it may wait a minute for the firmware.
//
//go:uintptrescapes
func control(what string, f uintptr, args ...uintptr) error {
	r, errno := callWithErrno(f, args...)
	if int32(r) == -1 && errno != 0 {
		return &CallError{Call: what, Errno: errno}
	}
	return callResult(what, r)
}

// dataPath makes a call that returns 0 or an error number. It waits for the device only if the queue pair has failed: see beginPost.
//
//go:uintptrescapes
func dataPath(what string, f uintptr, args ...uintptr) error {
	r, _, _ := purego.SyscallN(f, args...)
	return callResult(what, r)
}

func callResult(what string, r uintptr) error {
	if n := int32(r); n != 0 {
		return &CallError{Call: what, Errno: syscall.Errno(max(n, -n))}
	}
	return nil
}

// CallError is a failed call of the library. It unwraps to the error number.
type CallError struct {
	Call  string
	Errno syscall.Errno
}

func (e *CallError) Error() string { return "verbs: " + e.Call + ": " + e.Errno.Error() }

func (e *CallError) Unwrap() error { return e.Errno }

// word32 and word read memory that the library owns. The indirection keeps vet from mistaking it for Go memory.
func word32(p, offset uintptr) uint32 {
	p += offset
	return **(**uint32)(unsafe.Pointer(&p))
}

func word(p, offset uintptr) uintptr {
	p += offset
	return **(**uintptr)(unsafe.Pointer(&p))
}

// text copies a C string of at most 256 bytes.
func text(p uintptr) string {
	var b []byte
	for len(b) < 256 {
		c := **(**byte)(unsafe.Pointer(&p))
		if c == 0 {
			break
		}
		b = append(b, c)
		p++
	}
	return string(b)
}
