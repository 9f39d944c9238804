// Command steering reports whether a second, defective rail ever makes traffic worse than the healthy rail alone, and whether a
// second equal rail makes it faster. It needs root or user namespaces.
//
// A cell is named load/defect/rail/when. It runs two node processes in a lab of its own, and is measured from 3 s after the defect
// appears. Rails are shaped to a low rate, so that cells can run side by side.
//
//	go run ./test/lab/steering                      all cells, in about four minutes
//	go run ./test/lab/steering -run 'stream/loss' -v
//	go run ./test/lab/steering -run flood -mbit 1000 -parallel 1
//	go run ./test/lab/steering -seeds 6 -time 10s   slow networks of the generator, as in test/sim/steering
//
// It exits with 1 if a cell misses a floor. Latencies are only meaningful on an otherwise idle machine.
package main
