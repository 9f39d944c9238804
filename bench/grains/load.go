package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"railyard/bench/internal/cell"
	"railyard/internal/support/child"
	"railyard/internal/support/ports"
)

const (
	members  = 3
	liveHeap = 256 << 20
)

// ballast returns what brings the live heap to liveHeap. Protoactor's queues alone take 100 MiB, which would spare it most collections.
func ballast() []byte {
	var heap runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&heap)
	defer runtime.GC()
	return cell.Touched(max(0, liveHeap-int64(heap.HeapAlloc)))
}

// serve runs one member, until its input ends.
func serve() error {
	if _, _, err := start(flag.Args(), *member); err != nil {
		return err
	}
	defer runtime.KeepAlive(ballast())
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

// call starts the cluster, measures it from its first member, and prints the rates.
func call() error {
	free, err := ports.Free(members)
	if err != nil {
		return err
	}
	var addresses []string
	for i, at := range free {
		addresses = append(addresses, fmt.Sprintf("127.0.0.%d:%d", 10+41*i, at.Port())) // similar addresses get uneven shares
	}
	var others errgroup.Group
	for i := 1; i < members; i++ {
		others.Go(func() error { return startOther(addresses, i) })
	}
	c, ask, err := start(addresses, 0)
	if err != nil {
		return err
	}
	if err = others.Wait(); err != nil {
		return err
	}
	for limit := time.Now().Add(30 * time.Second); c.MemberList.Length() < members; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(limit) {
			return fmt.Errorf("the cluster has only %d members", c.MemberList.Length())
		}
	}
	time.Sleep(time.Second) // for the other members' views
	defer runtime.KeepAlive(ballast())
	var r rates
	if r.First, err = rate("first", ask, *grains); err != nil {
		return err
	}
	if _, err = rate("warm-up", ask, 4**grains); err != nil {
		return err
	}
	if r.Running, err = rate("running", ask, 8**grains); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}

// startOther starts a member that ends with this process.
func startOther(addresses []string, i int) (err error) {
	if *apart {
		_, err = child.Start(append([]string{"--contender", *contender, "--member", strconv.Itoa(i)}, addresses...), os.Stderr)
	} else {
		_, _, err = start(addresses, i)
	}
	return err
}

func rate(phase string, ask caller, calls int) (float64, error) {
	if *profiles != "" {
		f, err := os.Create(filepath.Join(*profiles, *contender+"-"+phase+".cpu"))
		if err != nil {
			return 0, err
		}
		defer f.Close()
		if err = pprof.StartCPUProfile(f); err != nil {
			return 0, err
		}
		defer pprof.StopCPUProfile()
	}
	var next atomic.Int64
	var all errgroup.Group
	began := time.Now()
	for range *callers {
		all.Go(func() (err error) {
			for n := int(next.Add(1)); n <= calls && err == nil; n = int(next.Add(1)) {
				err = ask("user-" + strconv.Itoa(n%*grains))
			}
			return err
		})
	}
	err := all.Wait()
	return float64(calls) / time.Since(began).Seconds(), err
}
