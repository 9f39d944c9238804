//go:build fakehca

package rdmacheck

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ebitengine/purego"
	"github.com/stretchr/testify/require"

	"railyard/rail"
)

// idleOwner stands in for the second process, which the stand-in's devices cannot reach.
type idleOwner struct {
	target
	broken bool // the device completes nothing for it
}

func (o *idleOwner) open(open openRequest) (queueInfo, error) {
	reply := o.handleQueue(requestOpenQueue, open)
	if o.broken {
		return reply.Queue, o.queue.fence()
	}
	return reply.Queue, nil
}

func (o *idleOwner) close() error { return o.closeQueue() }

// test/lab/fakehca/run starts this test. The settings are those of its libibverbs/fake.h, for the target's device.
func TestOnTheStandIn(t *testing.T) {
	lib, err := purego.Dlopen("libibverbs.so.1", purego.RTLD_NOW)
	require.NoError(t, err)
	var set func(device int32, name string, value int64)
	purego.RegisterLibFunc(&set, lib, "fake_set")
	// A window that stays open admits both a late put and a late get. The check reports whichever it sees first.
	const lateAccess = `(late bytes landed in reused memory|a get read \d+ bytes that were written after Revoke returned)`
	for name, c := range map[string]struct {
		setting string
		value   int64
		lines   []string // regular expressions
		result  error
	}{
		"sound device":      {"keeps_writing", 0, []string{"without a copy\nok    cancel", "ok    release", "ok    stop ", "ok    stopped peer", "ok    library +rdma-core 64.0; nothing", "ok    peer library +rdma-core 64.0; nothing"}, nil},
		"slow firmware":     {"modify_qp.delay_us", 20_000, []string{`ok    fence .* here, and ([2-9]\d|\d{3})[.\d]*ms .* at the target`}, nil},
		"needs its process": {"jitter_us", 0, []string{"FAIL  stopped peer .* disable the feature early-fences"}, ErrFailed},
		"no windows":        {"alloc_mw.errno", int64(syscall.EOPNOTSUPP), []string{"ok    pool", "no safe memory windows"}, nil},
		"goes on writing":   {"keeps_writing", 1, []string{"FAIL  stop ", "late bytes landed after the queue pair had stopped"}, ErrFailed},
		"windows stay open": {"keeps_windows", 1, []string{"FAIL  release .*" + lateAccess}, ErrFailed},
	} {
		t.Run(name, func(t *testing.T) {
			start := startOwner
			defer func() { startOwner = start }()
			startOwner = func(rails []rail.Binding) (queueOwner, error) {
				return &idleOwner{target: target{rails: rails}, broken: name == "needs its process"}, nil
			}
			set(1, c.setting, c.value)
			defer set(1, c.setting, 0)
			var out strings.Builder
			err := Run(t.Context(), Options{To: serving(t, rail.Verbs("fake1", 1)).Address(), Rails: []rail.Binding{rail.Verbs("fake0", 1)},
				Rounds: 6, Time: time.Millisecond}, &out)
			t.Log(out.String())
			require.ErrorIs(t, err, c.result)
			for _, line := range c.lines {
				require.Regexp(t, line, out.String())
			}
		})
	}
}
