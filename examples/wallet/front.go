package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"regexp"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
)

const (
	// callTime is long enough for a crashed member's grains to move.
	callTime = 12 * time.Second
	maxCents = 1_000_000_000
	maxBody  = 1024
	nameRule = "an ID or an account has 1 to 64 letters, digits, - or _"
)

var validName = regexp.MustCompile(`^[\w-]{1,64}$`).MatchString

// wallet calls the accounts.
type wallet struct {
	node    *actors.Node
	cluster *cluster.Cluster
}

func (w wallet) ask(ctx context.Context, account string, request any) (state, error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	return grain.Ask[state](ctx, w.node, w.cluster, account, accountKind, request)
}

func routes(w wallet) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /transfers/{id}", w.putTransfer)
	mux.HandleFunc("GET /accounts/{id}", w.getAccount)
	return mux
}

// putTransfer answers 200 if the money has arrived, and 202 if it has left the payer and the settler will deliver it.
func (w wallet) putTransfer(out http.ResponseWriter, r *http.Request) {
	var t transfer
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
	if _, err := w.ask(r.Context(), t.From, debit(t)); err != nil {
		fail(out, err)
		return
	}
	if _, err := w.ask(r.Context(), t.To, credit(t)); err != nil {
		log.Printf("transfer %s is left to the settler: %v", t.ID, err)
		out.WriteHeader(http.StatusAccepted)
	}
}

func (w wallet) getAccount(out http.ResponseWriter, r *http.Request) {
	if !validName(r.PathValue("id")) {
		http.Error(out, nameRule, http.StatusBadRequest)
		return
	}
	account, err := w.ask(r.Context(), r.PathValue("id"), balance{})
	if err != nil {
		fail(out, err)
		return
	}
	out.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(out, "{\"cents\": %d}\n", account.Cents)
}

// fail reports an error. Only a refusal is final. After any other, such as an overload, an unknown outcome or a failure of the database,
// the same request is safe to repeat.
func fail(out http.ResponseWriter, err error) {
	switch {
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
