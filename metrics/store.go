package metrics

import "railyard/snapshot"

var (
	storeUsable  = describe("railyard_store_usable", "1 while this member can use the store of its durable grains.")
	storeFailing = describe("railyard_store_failing", "Durable messages and reminders that keep failing, in the whole store.")
)

func (s scrape) store(store snapshot.Store) {
	if !store.InUse {
		return
	}
	usable := 0.0
	if store.Unusable == "" {
		usable = 1
	}
	s.gauge(storeUsable, usable)
	s.gauge(storeFailing, float64(store.Failing))
}
