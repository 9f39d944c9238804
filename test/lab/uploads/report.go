package main

import (
	"errors"
	"fmt"
	"io"
)

// counts says what became of the attempts of one writer and kind.
type counts struct{ done, failed, unused, wrong int }

func (t *trial) count(writer build, k kind) (c counts) {
	for _, a := range t.attempts[writer] {
		if a.Kind != k {
			continue
		}
		if a.Done {
			c.done++
		} else {
			c.failed++
		}
		switch right, read := t.right[a.Seed]; {
		case read && !right:
			c.wrong++
		case a.Done && !read:
			c.unused++
		}
	}
	return c
}

// report prints the counts, and returns the promises that the server has broken.
func (t *trial) report(out io.Writer) error {
	var broken []error
	fmt.Fprintf(out, "server %s: %d crashes\n%-20s", t.server.name, len(t.crashes), "writer")
	if t.server == tree && len(t.crashes) > 0 {
		broken = append(broken, fmt.Errorf("the server has crashed: %s", t.crashes[0]))
	}
	for _, w := range t.writers {
		fmt.Fprintf(out, " | %-8s done failed unused wrong", w.name)
	}
	for _, k := range kinds() {
		fmt.Fprintf(out, "\n%-20s", k)
		promised := k.Announced == byCall || k.Announced == byNotification && t.server == tree
		for _, w := range t.writers {
			c := t.count(w, k)
			fmt.Fprintf(out, " | %13d %6d %6d %5d", c.done, c.failed, c.unused, c.wrong)
			if c.done == 0 || promised && c.unused+c.wrong > 0 {
				broken = append(broken, fmt.Errorf("server %s, writer %s, %v: %+v", t.server.name, w.name, k, c))
			}
		}
	}
	fmt.Fprint(out, "\n\n")
	return errors.Join(broken...)
}
