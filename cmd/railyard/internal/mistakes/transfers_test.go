package mistakes

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rma"
)

var transfers = []mistake{
	{"A get or put times out at a killed peer", func(p *pair) {
		ref := p.page()
		p.Kill(1)
		time.Sleep(3 * time.Second)
		p.got(p.client.Get(p.soon(), ref, 0, make([]byte, 8)))
		p.got(p.client.Put(p.soon(), ref, 0, hello))
	}},
	{"A put times out at a frozen peer", func(p *pair) {
		p.Partition(1)
		p.got(p.client.Put(p.soon(), p.page(), 0, hello))
	}},
	{"The link is too slow for a put", func(p *pair) {
		p.Limit(1, 0, 500e3)
		p.got(p.client.Put(p.soon(), p.register(make([]byte, 8<<20), rma.RemoteWrite), 0, make([]byte, 8<<20)))
	}},
	{"The buffer has expired", func(p *pair) {
		pool, err := p.server.NewPool(actors.PoolConfig{Limit: 1 << 20})
		require.NoError(p.t, err)
		buffer, err := pool.Lease(p.soon(), 4096, rma.RemoteWrite, actors.ExpiresAfter(time.Second))
		require.NoError(p.t, err)
		ref := buffer.Ref()
		time.Sleep(2 * time.Second)
		p.got(p.client.Put(p.soon(), ref, 0, hello))
	}},
	{"The target's mapped file is too short", func(p *pair) {
		file, err := os.Create(filepath.Join(p.t.TempDir(), "empty"))
		require.NoError(p.t, err)
		memory, err := syscall.Mmap(int(file.Fd()), 0, 4096, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
		require.NoError(p.t, err)
		p.got(p.client.Put(p.soon(), p.register(memory, rma.RemoteWrite), 0, hello))
		require.NoError(p.t, errors.Join(p.Stop(1), syscall.Munmap(memory), file.Close()))
	}},
	{"The reference's process has shut down", func(p *pair) {
		ref := p.page()
		fields, err := ref.Fields()
		require.NoError(p.t, err)
		e := p.session()
		require.NoError(p.t, p.Stop(1))
		time.Sleep(time.Second)
		p.got(p.client.Get(p.within(time.Minute), ref, 0, make([]byte, 8)))
		p.got(e.Put(p.soon(), fields.Key, 0, hello))
	}},
	{"A put is out of bounds", func(p *pair) { p.got(p.client.Put(p.soon(), p.page(), 4000, make([]byte, 100))) }},
	{"The region is read-only", func(p *pair) { p.got(p.client.Put(p.soon(), p.register(make([]byte, 8), rma.RemoteRead), 0, hello)) }},
	{"The reference is empty", func(p *pair) { p.got(p.client.Put(p.soon(), nil, 0, hello)) }},
	{"The memory to register is empty", func(p *pair) { p.got(errorOf(p.server.Register(nil, rma.RemoteRead))) }},
}
