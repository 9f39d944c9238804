package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"railyard/actors"
)

const (
	// callTime is long enough for a crashed member's grains to move.
	callTime = 12 * time.Second
	maxCents = 1_000_000_000
	maxBody  = 1024
	nameRule = "an ID or an account has 1 to 64 letters, digits, - or _"
)

var validName = regexp.MustCompile(`^[\w-]{1,64}$`).MatchString

var (
	errNoFunds  = errors.New("insufficient funds")
	errIDInUse  = errors.New("another transfer has this ID")
	errOnItsWay = errors.New("the payee will be credited")
)

// wallet calls the grains.
type wallet struct{ node *actors.Node }

// transfer begins a transfer, and waits for its end. The grains finish it without the caller too.
func (w wallet) transfer(ctx context.Context, o order) error {
	t, err := transfers.Ask(ctx, w.node, o.ID, begin{Order: o})
	var status string
	for pause := time.Millisecond; err == nil; pause = min(2*pause, time.Second/4) {
		switch status = t.Status; {
		case t.Order != o:
			return errIDInUse
		case status == refused:
			return errNoFunds
		case status == credited:
			return nil
		}
		time.Sleep(pause)
		t, err = transfers.Ask(ctx, w.node, o.ID, inquire{})
	}
	if status == debited {
		return errors.Join(errOnItsWay, err)
	}
	return err
}

func (w wallet) balance(ctx context.Context, id string) (int64, error) {
	a, err := accounts.Ask(ctx, w.node, id, balance{Account: id})
	return a.Cents, err
}

type front struct {
	node    *actors.Node
	members *oldMembers
}

func routes(f front) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /transfers/{id}", f.putTransfer)
	mux.HandleFunc("GET /accounts/{id}", f.getAccount)
	return mux
}

// checkHost guards a front on loopback against DNS rebinding, by which any web page could reach it under its own site's name.
func checkHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		name := (&url.URL{Host: r.Host}).Hostname()
		if !strings.EqualFold(name, "localhost") && net.ParseIP(name) == nil {
			http.Error(out, "invalid Host header: use 127.0.0.1 or localhost", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(out, r)
	})
}

func (f front) putTransfer(out http.ResponseWriter, r *http.Request) {
	var t order
	if err := json.NewDecoder(http.MaxBytesReader(out, r.Body, maxBody)).Decode(&t); err != nil {
		http.Error(out, err.Error(), http.StatusBadRequest)
		return
	}
	t.ID = r.PathValue("id")
	if !validName(t.ID) || !validName(t.From) || !validName(t.To) {
		http.Error(out, nameRule, http.StatusBadRequest)
		return
	}
	if t.Cents < 1 || t.Cents > maxCents {
		http.Error(out, fmt.Sprint("cents must be from 1 to ", maxCents), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), 2*callTime) // for the debit and the credit
	defer cancel()
	if err := f.members.call(ctx, f.node, func(ctx context.Context, l ledger) error { return l.transfer(ctx, t) }); err != nil {
		fail(out, err)
	}
}

func (f front) getAccount(out http.ResponseWriter, r *http.Request) {
	if !validName(r.PathValue("id")) {
		http.Error(out, nameRule, http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), callTime)
	defer cancel()
	var cents int64
	err := f.members.call(ctx, f.node, func(ctx context.Context, l ledger) (err error) {
		cents, err = l.balance(ctx, r.PathValue("id"))
		return err
	})
	if err != nil {
		fail(out, err)
		return
	}
	out.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(out, "{\"cents\": %d}\n", cents)
}

// fail reports an error. Only a refusal is final. After any other, such as an overload, an unknown outcome or a failure of the database,
// the same request is safe to repeat.
func fail(out http.ResponseWriter, err error) {
	switch {
	case errors.Is(err, errOnItsWay):
		out.WriteHeader(http.StatusAccepted)
	case errors.Is(err, errNoFunds):
		http.Error(out, errNoFunds.Error(), http.StatusUnprocessableEntity)
	case errors.Is(err, errIDInUse):
		http.Error(out, errIDInUse.Error(), http.StatusConflict)
	default:
		log.Printf("request failed: %v", err)
		out.Header().Set("Retry-After", "1")
		http.Error(out, "repeat the same request", http.StatusServiceUnavailable)
	}
}
