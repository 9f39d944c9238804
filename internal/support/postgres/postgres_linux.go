// Package postgres runs a PostgreSQL server on loopback for tests and benchmarks.
//
// Owner: a Server belongs to one goroutine.
package postgres

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"railyard/internal/support/ports"
)

const (
	nobody    = 65534
	startTime = 2 * time.Minute
)

// Server is a server with its own directory and default settings.
type Server struct {
	bin, dir, port string
	user           *syscall.Credential
	cmd            *exec.Cmd
}

// New creates a database, and starts its server.
func New() (*Server, error) {
	s := new(Server)
	path, err := exec.LookPath("initdb")
	if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); err != nil && len(debian) > 0 { // that keeps it off PATH
		path, err = slices.Max(debian), nil
	}
	if err == nil {
		path, err = filepath.EvalSymlinks(path) // the other programs are beside the real one
	}
	if err != nil {
		return nil, fmt.Errorf("install PostgreSQL: %w", err)
	}
	s.bin = filepath.Dir(path)
	free, err := ports.Free(1)
	if err != nil {
		return nil, err
	}
	s.port = strconv.Itoa(int(free[0].Port()))
	if s.dir, err = os.MkdirTemp("", "postgres"); err != nil {
		return nil, err
	}
	if err := s.create(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Server) create() error {
	if os.Getuid() == 0 { // the server refuses to run as root
		s.user = &syscall.Credential{Uid: nobody, Gid: nobody}
		if err := os.Chown(s.dir, nobody, nobody); err != nil {
			return err
		}
	}
	initdb := s.command("initdb", "--no-sync", "--auth=trust", "--username=test", "--locale=C", "--encoding=UTF8", s.dir)
	if out, err := initdb.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, out)
	}
	return s.Start()
}

func (s *Server) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.bin, name), args...)
	cmd.Dir = s.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.user}
	return cmd
}

// URL returns that of a database. The server begins with "postgres".
func (s *Server) URL(database string) string {
	return "postgres://test@127.0.0.1:" + s.port + "/" + database + "?sslmode=disable"
}

// Start starts the server after a Crash, and returns when it takes connections.
func (s *Server) Start() error {
	s.cmd = s.command("postgres", "-D", s.dir, "-h", "127.0.0.1", "-p", s.port, "-k", "")
	if err := s.cmd.Start(); err != nil {
		s.cmd = nil
		return err
	}
	for end := time.Now().Add(startTime); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		err := s.command("pg_isready", "-h", "127.0.0.1", "-p", s.port, "-U", "test", "-d", "postgres").Run()
		if _, notYet := errors.AsType[*exec.ExitError](err); !notYet {
			return err
		}
	}
	return fmt.Errorf("PostgreSQL takes no connection after %v", startTime)
}

// Crash ends the server without a checkpoint, so that its next start has to recover from the log.
func (s *Server) Crash() error {
	cmd := s.cmd
	if s.cmd = nil; cmd == nil {
		return nil
	}
	return errors.Join(cmd.Process.Signal(syscall.SIGQUIT), cmd.Wait())
}

// Close ends the server, and removes its directory.
func (s *Server) Close() error { return errors.Join(s.Crash(), os.RemoveAll(s.dir)) }
