// Command stalls is an alias of "go run ./test/lab/measure stalls", for the command line in docs/performance.md.
package main

import (
	"log"
	"os"
	"os/exec"
)

func main() {
	measure := exec.Command("go", append([]string{"run", "railyard/test/lab/measure", "stalls"}, os.Args[1:]...)...)
	measure.Stdout, measure.Stderr = os.Stdout, os.Stderr
	if err := measure.Run(); err != nil {
		log.Fatal(err)
	}
}
