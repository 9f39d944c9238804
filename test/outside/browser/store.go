package main

// dropsAFailure declines to drop a failing message, drops it, and then cannot drop a reminder because the store has failed.
func (t *tab) dropsAFailure(p *program) error {
	const (
		button  = "#failures button"
		grains  = "probe.rows('#failures').map(row => row[0]).join() === %q"
		both    = "order/bob<img src=x>,order/alice<img src=x>"
		asks    = "document.querySelector('#drop-dialog').open && document.activeElement.id === 'drop-cancel'"
		failing = "fetch('/api/state').then(r => r.json()).then(n => n.store.failing === %d)"
	)
	return steps(
		t.soon("both failures are listed", grains, both),
		t.says("#failures tbody tr", "shipfrom order/alice<img src=x>.*no stock <img src=x>Drop"),
		t.says("#state", "Warning[^]*2 messages and reminders keep failing"), func() error { return t.looks("store") },

		t.presses(button), t.soon("it asks, and Enter would cancel", asks),
		t.says("#drop-question", "^Drop the message ship from order/alice<img src=x> to order/bob<img src=x>"),
		t.soon("no markup is obeyed", "!document.querySelector('main img')"), func() error { return t.looks("drop") },
		t.presses("#drop-cancel"), t.redrawn, t.soon("nothing is dropped", failing, 2),

		t.presses(button), t.soon("it asks again", asks), t.presses("#drop-confirm"), t.says("#drop-result", "was dropped"),
		t.soon("the reminder is left", grains, "order/alice<img src=x>"), t.soon("the store has one", failing, 1),

		p.proceed, t.says("#state", "Critical[^]*no disk <img src=x>"),
		t.presses(button), t.soon("it asks once more", asks), t.presses("#drop-confirm"),
		t.says("#drop-error", "dropping the reminder late<img src=x> of .* failed: no disk"), t.shoots("store-unusable"))
}
