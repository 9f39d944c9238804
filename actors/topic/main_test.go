package topic_test

import (
	"log"
	"testing"

	"railyard/internal/support/raced"
)

func TestMain(m *testing.M) {
	if err := raced.Suppress("../../test/protoactor.supp"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
