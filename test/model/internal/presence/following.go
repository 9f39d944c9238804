package presence

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"railyard/endpoint/flow/presence"
)

// holdUp has a peer's session expire while a sender waits for it. It returns the result of HeldUp.
func holdUp(t *presence.Table, now time.Duration, address string) bool {
	t.Ended(now, address, nil, presence.Ending{Expired: true})
	return t.HeldUp(now, address)
}

func attemptAt(now time.Duration, how presence.Outcome) presence.Attempt {
	return presence.Attempt{SearchAt: now, BeganAt: now, Outcome: how}
}

// senderWaits reports whether a sender would wait for the peer now, after a refused attempt of its own.
func senderWaits(t *presence.Table, now time.Duration, address string) bool {
	p := t.Peer(address)
	p.Attempted(limits, now, attemptAt(now, presence.Refused))
	return limits.Deadline(p, presence.Wait{Kind: presence.Send, SearchAt: now, Since: now}) > now
}

// checkFollowing checks that a dead peer stays away for an hour after the last send, at two attempts for each outage limit.
func checkFollowing() error {
	const began, lastSend = time.Minute, 11 * time.Minute
	t := presence.NewTable(limits, book{})
	if t.HeldUp(began, "new") || !holdUp(t, began, "dead") || t.HeldUp(began, "dead") {
		return errors.New("only an absent peer is followed, and by one caller")
	}
	full := presence.Wait{Kind: presence.Send, SearchAt: began + outage/3, Since: began + outage/3}
	if limits.Deadline(t.Peer("dead"), full) != full.Since+250*time.Millisecond {
		return errors.New("a followed host that is silent gets 250 ms for a new attempt")
	}
	now := began
	for due := t.NextLook(now, "dead"); due != never && now < 2*time.Hour; due = t.NextLook(now, "dead") {
		if due-now < outage/2 || senderWaits(t, due, "dead") {
			return fmt.Errorf("the look after %s is at %s, and a sender waits then: %t", now, due, senderWaits(t, due, "dead"))
		}
		now = due
		t.Looked(now, "dead", attemptAt(now, presence.Refused))
		if now == lastSend {
			t.Attempted(now, "dead", attemptAt(now, presence.Refused))
		}
	}
	if now != lastSend+time.Hour {
		return fmt.Errorf("a dead peer is followed for %s after the last send", now-lastSend)
	}
	for address, returns := range map[string]func(address string){
		"answers":  func(address string) { t.Looked(now, address, attemptAt(now, presence.Answered)) },
		"connects": func(address string) { t.Connected(now, address, address) },
	} {
		holdUp(t, now, address)
		returns(address)
		if !senderWaits(t, now, address) || t.NextLook(now, address) != never {
			return fmt.Errorf("a followed peer that %s is still away, or still followed", address)
		}
	}
	return nil
}

// checkFollowedCrowd checks that only the latest of many peers are followed, and that other absences do not displace them.
func checkFollowedCrowd() error {
	const now, crowd = time.Minute, 2 * presence.MaxFollowed
	t := presence.NewTable(limits, book{})
	for i := range crowd {
		holdUp(t, now+time.Duration(i), strconv.Itoa(i))
	}
	for i := range 2 * presence.MaxRecords {
		t.Ended(now, "client"+strconv.Itoa(i), nil, presence.Ending{})
	}
	for i := range crowd {
		if t.Peer(strconv.Itoa(i)).State != presence.Silent {
			return errors.New("departed clients have displaced a followed peer")
		}
		if followed := t.NextLook(now, strconv.Itoa(i)) != never; followed != (i >= crowd-presence.MaxFollowed) {
			return fmt.Errorf("peer %d of %d is followed: %t", i, crowd, followed)
		}
	}
	t.Ended(now, "last", nil, presence.Ending{})
	if t.Len() != presence.MaxRecords+presence.MaxFollowed+1 {
		return fmt.Errorf("the table has %d records", t.Len())
	}
	return nil
}
