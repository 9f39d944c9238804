package mistakes

import (
	"encoding/json"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/internal/support/certs"
	"railyard/rail"
)

// setups are settings and types that cannot work.
var setups = []connectionMistake{
	{"A reply has a field of type error", func(s *site) {
		type outcome struct{ Err error }
		s.registers(outcome{})
	}},
	{"One field of several is unexported", func(s *site) {
		type submit struct {
			Player string
			points int
		}
		s.registers(submit{"ann", 7})
	}},
	{"A nested type has an unexported field", func(s *site) {
		type row struct{ Name, rank string }
		type table struct{ Rows map[string][]*row }
		s.registers(&table{Rows: map[string][]*row{"": {{rank: "first"}}}})
	}},
	{"A map's keys are structs", func(s *site) {
		type grid struct{ Cells map[order]int }
		s.registers(grid{})
	}},
	{"A PID's name and address are swapped", func(s *site) {
		s.returns(s.t, errorOf(s.start(actors.Config{}).Ask(s.t.Context(), actor.NewPID("board", loopback+":7400"), hello)))
	}},
	{"None: fields are tagged, generic, recursive, embedded, locks, or encode themselves", func(s *site) {
		type tree struct {
			order
			Children []*tree
			At       time.Time
			Who      *actor.PID
			Extra    map[string]any
			Raw      json.RawMessage
			Lock     *sync.Mutex
			cached   int `json:"-"`
		}
		require.Empty(s.t, s.start(actors.Config{JSONTypes: map[string]any{"tree": tree{cached: 1}}}).log.FilterLevelExact(zap.WarnLevel).All())
	}},
	{"A duration in a JSON file has no unit", func(s *site) {
		var settings struct{ OutageLimit time.Duration }
		require.NoError(s.t, json.Unmarshal([]byte(`{"OutageLimit": 30}`), &settings))
		s.logs(s.start(actors.Config{OutageLimit: settings.OutageLimit}).log.FilterLevelExact(zap.WarnLevel), "setting", "value")
	}},
	{"Two rails are in one flag", func(s *site) {
		s.returns(s.t, errorOf(rail.ParseBinding("127.0.0.1:7400,127.0.0.1:7401")))
	}},
	{"The certificate and the key are swapped", func(s *site) {
		leaf, err := s.ca.Issue(certs.Request{Names: []string{loopback}})
		require.NoError(s.t, err)
		dir := s.t.TempDir()
		s.names = append(s.names, dir+string(filepath.Separator), "")
		file := func(name string, content []byte) string {
			require.NoError(s.t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
			return filepath.Join(dir, name)
		}
		s.returns(s.t, errorOf(actors.TLSFiles(actors.TLSPaths{
			Certificate: file("node.key", leaf.Key), Key: file("node.pem", leaf.CertPEM), Authorities: file("ca.pem", s.ca.PEM()),
		})))
	}},
}

func (s *site) registers(message any) {
	cfg := actors.Config{Rails: []rail.Binding{rail.TCP(loopback + ":0")}, JSONTypes: map[string]any{"message": message}}
	s.returns(s.t, errorOf(actors.Start(quietSystem(), cfg)))
}
