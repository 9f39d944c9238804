package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/control"
	"railyard/examples/replicator/internal/member"
	"railyard/examples/replicator/internal/replica"
)

const (
	importChunk   = 1 << 20
	importWorkers = replica.MaxUpkeep
)

// containers maps the first bytes of files that are often mistaken for raw images to their formats.
var containers = map[string]string{
	"QFI\xfb": "qcow2", "KDMV": "VMDK", "vhdxfile": "VHDX", "conectix": "VHD", "<<<": "VDI",
	"\x1f\x8b\x08": "gzip", "\xfd7zXZ\x00": "xz", "\x28\xb5\x2f\xfd": "zstd",
}

// importer copies a raw image into the volume as an ordinary client.
type importer struct {
	overwrite, raw bool

	image  *os.File
	size   int64
	volume *client.Client

	touched atomic.Bool // a write has succeeded, or its outcome is unknown
}

func importCommand() *cobra.Command {
	var im importer
	c := newOperation(&cobra.Command{
		Use: "import IMAGE", Short: "Copy a raw image or block device to the start of the volume", Args: cobra.ExactArgs(1),
		Long: "Zero ranges become holes. Like any new writer, the import fences clients that connected earlier.",
	}, 0, im.run)
	c.Flags().BoolVar(&im.overwrite, "overwrite", false, "import although the volume holds data, for example after an interrupted import")
	c.Flags().BoolVar(&im.raw, "raw", false, "treat IMAGE as raw although it begins like another format")
	return c
}

func (im *importer) run(ctx context.Context, o *operation, args []string) (r control.Result, err error) {
	if info, err := os.Stat(args[0]); err == nil && !info.Mode().IsRegular() && info.Mode().Type() != os.ModeDevice {
		return r, fmt.Errorf("%w: %s is neither a file nor a block device", member.ErrRefused, args[0])
	}
	if im.image, err = os.Open(args[0]); err != nil {
		return r, fmt.Errorf("%w: %w", member.ErrRefused, err)
	}
	defer im.image.Close()
	if im.size, err = im.image.Seek(0, io.SeekEnd); err != nil {
		return r, err
	}
	conn, err := control.Dial(ctx, o.data, control.DataSocket)
	if err != nil {
		return r, fmt.Errorf("no running node of this release answers in %s: %w", o.data, err)
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if im.volume, err = client.Attach(ctx, conn, ""); err != nil {
		return r, fmt.Errorf("no primary of this release is serving, see `replicator status`: %w", err)
	}
	defer im.volume.Close()
	if err := im.check(ctx); err != nil {
		return r, fmt.Errorf("%w: %w", member.ErrRefused, err)
	}
	switch err := im.copyAll(ctx, o.progress); {
	case err == nil:
	case im.touched.Load():
		return r, fmt.Errorf("the volume may hold part of the image; repeat the import with --overwrite: %w", err)
	case errors.Is(err, syscall.EPERM) && errors.Is(err, client.ErrRefused):
		return r, fmt.Errorf("%w: another client has the right to write, see `replicator status`; nothing was written", member.ErrRefused)
	default:
		return r, fmt.Errorf("nothing was written: %w", err)
	}
	return control.Result{Outcome: control.OK, Message: fmt.Sprintf("imported %d bytes", im.size), Size: im.volume.Size()}, nil
}

func (im *importer) check(ctx context.Context) error {
	head := make([]byte, min(8, im.size))
	if _, err := im.image.ReadAt(head, 0); err != nil {
		return err
	}
	for magic, format := range containers {
		if !im.raw && bytes.HasPrefix(head, []byte(magic)) {
			return fmt.Errorf("the image looks like %s: convert it to a raw image first, or pass --raw", format)
		}
	}
	switch {
	case im.size == 0:
		return errors.New("the image is empty")
	case im.size > im.volume.Size():
		return fmt.Errorf("the image has %d bytes and the volume %d: run `replicator grow` first", im.size, im.volume.Size())
	}
	for at := int64(0); !im.overwrite && at < im.volume.Size(); {
		segments, err := im.volume.Map(ctx, at, im.volume.Size()-at)
		if err != nil {
			return err
		}
		if !segments[0].Hole {
			return fmt.Errorf("the volume holds data at offset %d: pass --overwrite to import anyway", at)
		}
		at += segments[0].Length
	}
	return nil
}

// copyAll stops at the first failure, but awaits the writes in flight, to learn their outcome.
func (im *importer) copyAll(ctx context.Context, progress func(member.Progress)) error {
	copying, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	offsets := make(chan int64)
	var workers sync.WaitGroup
	for range importWorkers {
		workers.Go(func() {
			buffer := make([]byte, importChunk)
			for at := range offsets {
				if err := im.copyChunk(ctx, buffer[:min(importChunk, im.size-at)], at); err != nil {
					fail(err)
				}
			}
		})
	}
	for at := int64(0); at < im.size && copying.Err() == nil; at += importChunk {
		progress(member.Progress{Step: "importing", Done: int(at / importChunk), Total: int(im.size / importChunk)})
		offsets <- at
	}
	close(offsets)
	workers.Wait()
	if copying.Err() != nil {
		return context.Cause(copying)
	}
	return im.volume.Do(ctx, client.Request{Command: client.Flush})
}

func (im *importer) copyChunk(ctx context.Context, b []byte, at int64) error {
	if _, err := im.image.ReadAt(b, at); err != nil {
		return err
	}
	switch {
	case bytes.Count(b, []byte{0}) < len(b):
		return im.write(ctx, client.Request{Command: client.Write, Offset: at, Data: b})
	case im.overwrite:
		return im.write(ctx, client.Request{Command: client.WriteZeroes, Offset: at, Length: int64(len(b))})
	}
	return nil // check found a hole here
}

func (im *importer) write(ctx context.Context, q client.Request) error {
	err := im.volume.Do(ctx, q)
	if !errors.Is(err, client.ErrRefused) || !errors.Is(err, syscall.EPERM) {
		im.touched.Store(true)
	}
	return err
}
