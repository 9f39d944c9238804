package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"

	"railyard/internal/support/raced"
)

// asProgram is set in the environment of the processes that a test binary starts.
const asProgram = "RAILYARD_TEST_AS_PROGRAM"

// ServeMain lets the test binary of a main package stand in for its program, which saves linking it. TestMain calls it first. It returns
// in the process that runs the tests. In a process that those start from [Program], it calls main and exits.
func ServeMain(main func()) {
	if os.Getenv(asProgram) != "" {
		main()
		os.Exit(0)
	}
	if err := os.Setenv(asProgram, "1"); err != nil {
		panic(err)
	}
}

// Program returns the file of the program under test: the test binary, which must have called [ServeMain]. Under the race detector it
// builds the program instead, since protoactor's cluster has races of its own.
func Program(t testing.TB) string {
	t.Helper()
	file, err := program()
	if err != nil {
		t.Fatal(err)
	}
	return file
}

var program = sync.OnceValues(func() (string, error) {
	file, err := os.Executable()
	if err != nil || !raced.On {
		return file, err
	}
	file += ".program" // go test removes it with the test binary's directory
	out, err := exec.Command("go", "build", "-o", file, ".").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return file, nil
})
