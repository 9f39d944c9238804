package callbacks

import (
	"log"
	"testing"

	"railyard/internal/support/raced"
)

func TestMain(m *testing.M) {
	if err := raced.Suppress("../../protoactor.supp"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
