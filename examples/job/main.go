// Job is the program of docs/guides/jobs.md. It sends results to a collector on another node, and ends only when that has them all:
//
//	go run ./examples/job
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

type (
	result struct {
		Job           string
		Number, Value int
	}
	finished struct{ Job string }
	receipt  struct{ Results int }
)

const count = 1000

// deliver sends all results, and returns nil only if the collector confirms that it has them.
func deliver(ctx context.Context, node *actors.Node, collector *actor.PID, job string) error {
	for i := range count {
		if err := node.Send(ctx, collector, result{Job: job, Number: i, Value: i * i}); err != nil {
			return err
		}
	}
	got, err := actors.Ask[receipt](ctx, node, collector, finished{job})
	if err == nil && got.Results != count {
		return fmt.Errorf("the collector has only %d results", got.Results)
	}
	return err
}

func newCollector() *actor.Props {
	results := make(map[string]map[int]int) // by job and number
	return actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case result:
			if results[m.Job] == nil {
				results[m.Job] = make(map[int]int)
			}
			results[m.Job][m.Number] = m.Value
		case finished:
			c.Respond(receipt{len(results[m.Job])})
		}
	})
}

func main() {
	collector := start(func(node *actors.Node) error {
		_, err := node.ActorSystem().Root.SpawnNamed(newCollector(), "collector")
		return err
	})
	err := work(start(nil), actor.NewPID(collector.Address(), "collector"))
	stop(collector)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("the collector has all", count, "results")
}

// work repeats the job until it is confirmed. The receipt decides whether it has succeeded, and not the result of Shutdown.
func work(node *actors.Node, collector *actor.PID) error {
	defer stop(node)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	job := rand.Text() // unique, so that the results of an earlier run cannot hide a loss
	for {
		err := deliver(ctx, node, collector, job)
		if err == nil || ctx.Err() != nil {
			return err
		}
		log.Print(err)
		time.Sleep(time.Second)
	}
}

func start(setup func(*actors.Node) error) *actors.Node {
	node, err := actors.Start(actors.NewSystem(), actors.Config{
		Rails:     []rail.Binding{rail.TCP("127.0.0.1:0")},
		JSONTypes: map[string]any{"result": result{}, "finished": finished{}, "receipt": receipt{}},
		Setup:     setup,
	})
	if err != nil {
		log.Fatal(err)
	}
	return node
}

func stop(node *actors.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := node.Shutdown(ctx); err != nil {
		log.Print(err)
	}
}
