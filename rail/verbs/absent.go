//go:build !linux || !(amd64 || arm64) || noverbs

package verbs

import (
	"net"

	"railyard/rail"
)

// Available gives ErrNotBuilt.
func Available() error { return ErrNotBuilt }

// DescribeLibrary returns no text: this build loads no library.
func DescribeLibrary([]rail.Binding) (text string, limited bool) { return "", false }

// carry is never called: Listen and Dial have said that this build has no verbs.
func (k *Kind) carry(*net.TCPConn, path, bool) rail.Conn { panic(ErrNotBuilt) }

func probe(rail.Binding) error { return ErrNotBuilt }

func checkAccess(string) error { return ErrNotBuilt }

type domains struct{}

func (*domains) unreleased() error { return nil }
