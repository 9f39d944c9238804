package discovery

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

type failingFinder struct{ err error }

func (f *failingFinder) Find(context.Context) ([]string, error) { return nil, f.err }

func TestEachOutageOfTheFinderIsOneWarning(t *testing.T) {
	core, warnings := observer.New(zap.WarnLevel)
	finder, failure := new(failingFinder), errors.New("no answer")
	k := &Keeper{cfg: Config{Finder: finder, Logger: zap.New(core)}}
	for _, finder.err = range []error{failure, failure, nil, failure, failure} {
		k.round(t.Context())
	}
	require.Equal(t, 2, warnings.Len())
}
