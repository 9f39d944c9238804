package demo

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"
)

// The guest of the migration trial is a boot sector. It goes round a ring of sectors for ever, through the BIOS: it checks that a sector
// holds what it wrote there in the previous round, and overwrites it. Step n expects the number n, and writes n+ringSectors. It reports
// each step to QEMU's debug console, and halts at the first fault.

const (
	sector      = 512
	ringStart   = 256 // its first sector
	ringSectors = 64

	stepDone   = '.'
	diskError  = 'E'
	staleData  = 'M'
	qemuSystem = "qemu-system-x86_64"
)

// guestCode runs in real mode. EBX counts the steps, and the buffer is at 0x8000.
var guestCode = []byte{
	0x66, 0x31, 0xdb, // xor ebx, ebx
	0x8e, 0xdb, 0x8e, 0xc3, 0x8e, 0xd3, // mov ds, bx; mov es, bx; mov ss, bx
	0xbc, 0x00, 0x60, 0xfc, // mov sp, 0x6000; cld

	0xb4, 0x42, 0xe8, 0x29, 0x00, // step: mov ah, READ; call disk
	0x66, 0x89, 0xd8, 0x66, 0xf3, 0xaf, // mov eax, ebx; repe scasd
	0xb0, staleData, 0x75, 0x4a, // mov al, staleData; jne fail
	0x67, 0x66, 0x8d, 0x83, ringSectors, 0x00, 0x00, 0x00, // lea eax, [ebx+ringSectors]
	0xbf, 0x00, 0x80, 0xb9, 0x80, 0x00, 0x66, 0xf3, 0xab, // mov di, 0x8000; mov cx, 128; rep stosd
	0xb8, 0x00, 0x43, 0xe8, 0x08, 0x00, // mov ax, WRITE; call disk
	0xb0, stepDone, 0xe6, 0xe9, // mov al, stepDone; out 0xe9, al
	0x66, 0x43, 0xeb, 0xd2, // inc ebx; jmp step

	0x88, 0xd9, 0x80, 0xe1, ringSectors - 1, 0xb5, ringStart >> 8, // disk: mov cl, bl; and cl, ringSectors-1; mov ch, ringStart>>8
	0x6a, 0x00, 0x6a, 0x00, 0x6a, 0x00, 0x51, // push the request: sector CX,
	0x6a, 0x00, 0x68, 0x00, 0x80, 0x6a, 0x01, 0x6a, 0x10, // the buffer, one sector, 16 bytes
	0x89, 0xe6, 0xb2, 0x80, 0xcd, 0x13, // mov si, sp; mov dl, 0x80; int 0x13
	0xb0, diskError, 0x72, 0x0a, // mov al, diskError; jc fail
	0x83, 0xc4, 0x10, 0xbf, 0x00, 0x80, 0xb9, 0x80, 0x00, 0xc3, // add sp, 16; mov di, 0x8000; mov cx, 128; ret

	0xe6, 0xe9, 0xf4, 0xeb, 0xfd, // fail: out 0xe9, al; halt for ever
}

// guestDisk returns the start of the guest's disk after a number of steps.
func guestDisk(steps int) []byte {
	disk := make([]byte, (ringStart+ringSectors)*sector)
	copy(disk, guestCode)
	copy(disk[sector-2:], "\x55\xaa")
	for n := steps; n < steps+ringSectors; n++ {
		copy(disk[(ringStart+n%ringSectors)*sector:], bytes.Repeat(binary.LittleEndian.AppendUint32(nil, uint32(n)), sector/4))
	}
	return disk
}

// vm is one QEMU process of the guest. Owner: the caller of startVM, who must close it.
type vm struct {
	process *helper
	node    *machine
	dir     string // has its console and sockets
	monitor net.Conn
	replies *json.Decoder
}

// startVM starts QEMU with its disk at a node. It boots, unless it is to receive a migration.
func (t *trial) startVM(ctx context.Context, at *machine, incoming bool) (*vm, error) {
	dir, err := os.MkdirTemp(t.cfg.Dir, "vm")
	if err != nil {
		return nil, err
	}
	v := &vm{node: at, dir: dir}
	args := []string{"-accel", "tcg", "-m", "16", "-nodefaults", "-no-user-config", "-display", "none", "-no-reboot",
		"-blockdev", "driver=nbd,node-name=d,server.type=unix,server.path=" + at.socket() + ",export=" + volume + ",reconnect-delay=30",
		"-device", "virtio-blk-pci,drive=d,bootindex=0,werror=report,rerror=report", "-debugcon", "file:" + v.file("console"),
		"-qmp", "unix:" + v.file("qmp") + ",server=on,wait=off"}
	if incoming {
		args = append(args, "-incoming", "defer")
	}
	if v.process, err = t.spawn(ctx, v.file("qmp"), qemuSystem, args...); err != nil {
		return nil, err
	}
	err = poll(ctx, "QEMU's monitor", func() (bool, error) { // the socket exists a moment before it listens
		v.monitor, _ = (&net.Dialer{}).DialContext(ctx, "unix", v.file("qmp"))
		return v.monitor != nil, nil
	})
	if err == nil {
		v.replies = json.NewDecoder(v.monitor)
		_, err = v.execute("qmp_capabilities", "")
	}
	if err != nil {
		v.close()
		return nil, err
	}
	return v, nil
}

func (v *vm) file(name string) string { return filepath.Join(v.dir, name) }

// quit ends the process as an operator would. It then disconnects from its node, which stays open to later guests.
func (v *vm) quit() {
	if _, err := v.execute("quit", ""); err == nil {
		kill := time.AfterFunc(longest, func() { _ = v.process.cmd.Process.Kill() })
		_ = v.process.cmd.Wait()
		kill.Stop()
	}
	v.close()
}

// close kills the process, if it still runs.
func (v *vm) close() {
	if v.monitor != nil {
		_ = v.monitor.Close()
	}
	v.process.stop()
}

// execute runs a QMP command, with the argument "uri" unless that is empty. It returns the "status" of the result.
func (v *vm) execute(command, uri string) (status string, err error) {
	arguments := map[string]string{}
	if uri != "" {
		arguments["uri"] = uri
	}
	_ = v.monitor.SetDeadline(time.Now().Add(longest))
	err = json.NewEncoder(v.monitor).Encode(struct {
		Execute   string            `json:"execute"`
		Arguments map[string]string `json:"arguments"`
	}{command, arguments})
	for err == nil {
		var reply struct { // the greeting and events have neither
			Return *struct{ Status string }
			Error  *struct{ Desc string }
		}
		switch err = v.replies.Decode(&reply); {
		case reply.Return != nil:
			return reply.Return.Status, err
		case reply.Error != nil:
			return "", fmt.Errorf("QEMU refuses %s: %s", command, reply.Error.Desc)
		}
	}
	return "", fmt.Errorf("QEMU does not answer %s, see %s.log: %w", command, qemuSystem, err)
}

// steps returns how many steps the guest has completed in this process, or its fault.
func (v *vm) steps() (int, error) {
	console, err := os.ReadFile(v.file("console"))
	switch steps := bytes.Count(console, []byte{stepDone}); {
	case bytes.ContainsRune(console, diskError):
		return steps, fmt.Errorf("%w: the guest at %s has an I/O error after %d writes", ErrTrial, v.node.name, steps)
	case bytes.ContainsRune(console, staleData):
		return steps, fmt.Errorf("%w: the guest at %s reads wrong data after %d writes", ErrTrial, v.node.name, steps)
	default:
		return steps, err
	}
}

// awaitRound waits until the guest has checked and overwritten the whole ring in this process.
func (v *vm) awaitRound(ctx context.Context) error {
	return poll(ctx, "the guest's writes at "+v.node.name, func() (bool, error) {
		steps, err := v.steps()
		return steps > ringSectors, err
	})
}

// poll waits until done returns true or an error.
func poll(ctx context.Context, what string, done func() (bool, error)) error {
	for range readyLooks {
		if ok, err := done(); ok || err != nil {
			return err
		}
		select {
		case <-time.After(lookEvery):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return fmt.Errorf("%w: %s: not within %v", ErrTrial, what, readyLooks*lookEvery)
}
