package operations

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/durable"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
	"railyard/snapshot"
)

type (
	order struct{}
	// place sends a ship that fails, and behind it one that does not.
	place struct {
		durable.For[order, durable.None]
	}
	ship struct {
		durable.For[order, durable.None]
		InStock bool
	}
)

// shop is a member with durable grains, whose store can fail.
type shop struct {
	orders              *durable.Kind[order]
	down, slow, shipped atomic.Bool
}

func (s *shop) join(n *actors.Node) error {
	s.orders = durable.Define[order]("order")
	s.orders.Handle(func(t *durable.Turn[order], _ place) (durable.None, error) {
		t.Send(s.orders, "bob", ship{})
		t.Send(s.orders, "bob", ship{InStock: true})
		return durable.None{}, nil
	})
	s.orders.Handle(func(_ *durable.Turn[order], m ship) (durable.None, error) {
		if !m.InStock {
			return durable.None{}, errors.New("no stock")
		}
		s.shipped.Store(true)
		return durable.None{}, nil
	})
	store := durable.Memory()
	store.Fault = func(step string) error {
		if s.slow.Load() && step == "read" {
			time.Sleep(3 * time.Second)
		}
		if s.down.Load() {
			return errors.New("no disk")
		}
		return nil
	}
	cfg := membership.Config{Seeds: discovery.Static(n.Address()), Quorum: 1}
	_, err := durable.Host{Store: store, Kinds: durable.Kinds{s.orders}}.Join(n, "shop", cfg)
	return err
}

func (s *shop) place(t *testing.T, n *actors.Node) {
	_, err := s.orders.Ask(t.Context(), n, "alice", place{})
	require.NoError(t, err)
}

func TestMetricsOfAStore(t *testing.T) {
	virtual(t, "one member", func(t *testing.T) {
		var s shop
		x, export := newExporter(t)
		n := actorstest.New(t, 1, export, on(0, func(c *actors.Config) { c.Setup = s.join })).Node(0).Node
		s.place(t, n)
		time.Sleep(settle)
		x.equal(t, map[string]float64{"store_usable": 1, "store_failing": 1})
		require.NoError(t, n.Drop(t.Context(), n.Snapshot().Store.Failures[0].ID))
		s.down.Store(true)
		time.Sleep(settle)
		x.equal(t, map[string]float64{"store_usable": 0, "store_failing": 0})
	})
}

func TestDropEndsWithItsContext(t *testing.T) {
	virtual(t, "one member", func(t *testing.T) {
		var s shop
		n := actorstest.New(t, 1, on(0, func(c *actors.Config) { c.Setup = s.join })).Node(0).Node
		s.place(t, n)
		time.Sleep(settle)
		s.slow.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		require.ErrorIs(t, n.Drop(ctx, n.Snapshot().Store.Failures[0].ID), context.DeadlineExceeded)
		require.Equal(t, time.Second, time.Since(began))
		s.slow.Store(false)
		time.Sleep(settle)
		require.False(t, s.shipped.Load(), "the message was dropped")
	})
}

func TestAnOperatorListsAndDropsAFailingMessage(t *testing.T) {
	const token = "a token of 16 characters"
	var s shop
	n, err := actors.Start(actor.NewActorSystem(), actors.Config{
		Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Secret: []byte("a secret of more than thirty-two characters"),
		Admin: "127.0.0.1:0", AdminToken: token, Setup: s.join,
	})
	require.NoError(t, err)
	defer func() { assert.NoError(t, n.Shutdown(t.Context())) }()
	request := func(method, path, form string, header ...string) (int, []byte) {
		r, err := http.NewRequestWithContext(t.Context(), method, n.AdminURL()+path, strings.NewReader(form))
		require.NoError(t, err)
		r.Close = true
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if header != nil {
			r.Header.Set(header[0], header[1])
		}
		answer, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, err)
		return answer.StatusCode, body
	}
	drop := func(form string, header ...string) int {
		status, _ := request(http.MethodPost, "api/drop", form, header...)
		return status
	}

	s.place(t, n)
	var state snapshot.Node
	for end := time.Now().Add(time.Minute); state.Store.Failing == 0 && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		_, body := request(http.MethodGet, "api/state", "")
		require.NoError(t, json.Unmarshal(body, &state))
	}
	require.Len(t, state.Store.Failures, 1)
	f := state.Store.Failures[0]
	require.Equal(t, []string{"order/bob", "order/alice", "ship", "no stock"}, []string{f.Grain, f.Sender, f.Type, f.Error})

	form := "id=" + f.ID
	assert.Equal(t, http.StatusUnauthorized, drop(form, "Authorization", ""))
	assert.Equal(t, http.StatusForbidden, drop(form, "Sec-Fetch-Site", "cross-site"))
	status, _ := request(http.MethodGet, "api/drop?"+form, "")
	assert.Equal(t, http.StatusMethodNotAllowed, status)
	assert.Equal(t, http.StatusBadRequest, drop(""))
	assert.Equal(t, http.StatusBadRequest, drop(form+"&"+form))
	assert.Equal(t, http.StatusBadRequest, drop(form+"&more="+strings.Repeat("x", 10_000)))
	assert.Equal(t, http.StatusNotFound, drop("id=other"))
	s.down.Store(true)
	assert.Equal(t, http.StatusServiceUnavailable, drop(form))
	s.down.Store(false)
	require.False(t, s.shipped.Load(), "the second message waits behind the first")

	require.Equal(t, http.StatusNoContent, drop(form))
	require.Eventually(t, s.shipped.Load, time.Minute, 50*time.Millisecond)
	assert.Equal(t, http.StatusNotFound, drop(form))
}
