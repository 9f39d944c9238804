package control

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"
)

// Socket cannot be reached when the data directory's file system is dead, which is when the status matters most. On Linux a node therefore
// has a spare socket in the abstract namespace, named after the directory's path. It serves only the status.

// hungAfter is how long Socket may take before the spare is tried.
const hungAfter = time.Second

func spareAddress(path string) string {
	return fmt.Sprintf("@replicator/%x", sha256.Sum256([]byte(path)))
}

// ListenSpare creates the spare sockets for a directory's path, as given and without symbolic links. They admit only root and this user.
// It returns those that it could create, even with an error.
func ListenSpare(ctx context.Context, data string) (list []net.Listener, err error) {
	if runtime.GOOS != "linux" {
		return nil, nil
	}
	given, err := filepath.Abs(data)
	if err != nil {
		return nil, err
	}
	resolved, err := filepath.EvalSymlinks(given)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Compact([]string{given, resolved}) {
		l, err := new(net.ListenConfig).Listen(ctx, "unix", spareAddress(path))
		if err != nil {
			return list, err
		}
		list = append(list, guarded{l})
	}
	return list, nil
}

// guarded stands in for the file permissions that an abstract socket lacks.
type guarded struct{ net.Listener }

// Accept implements net.Listener.
func (g guarded) Accept() (net.Conn, error) {
	for {
		c, err := g.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if uid, err := peerUser(c.(*net.UnixConn)); err == nil && (uid == 0 || uid == os.Geteuid()) {
			return c, nil
		}
		_ = c.Close()
	}
}

// dialEither connects to Socket, or to the spare if the directory fails or hangs.
func dialEither(ctx context.Context, data string) (net.Conn, error) {
	type result struct {
		conn    net.Conn
		err     error
		healthy bool // the directory works, so its answer stands
	}
	done, abandoned := make(chan result), make(chan struct{})
	defer close(abandoned)
	go func() { // it outlives the call only while the file system hangs
		var r result
		if r.conn, r.err = Dial(ctx, data, Socket); errors.Is(r.err, os.ErrNotExist) || errors.Is(r.err, syscall.ECONNREFUSED) {
			_, err := os.Stat(filepath.Join(data, "lock"))
			r.healthy = err == nil
		}
		select {
		case done <- r:
		case <-abandoned:
			if r.conn != nil {
				_ = r.conn.Close()
			}
		}
	}()
	for hung := time.After(hungAfter); ; {
		select {
		case r := <-done:
			if r.err != nil && !r.healthy && !errors.Is(r.err, os.ErrPermission) {
				if c := dialSpare(ctx, data); c != nil {
					return c, nil
				}
			}
			return r.conn, r.err
		case <-hung:
			if c := dialSpare(ctx, data); c != nil {
				return c, nil
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// dialSpare returns nil if no node has the spare socket.
func dialSpare(ctx context.Context, data string) net.Conn {
	path, err := filepath.Abs(data)
	if err != nil || runtime.GOOS != "linux" {
		return nil
	}
	c, _ := new(net.Dialer).DialContext(ctx, "unix", spareAddress(path))
	return c
}
