// Command mirror copies a file of any size to several replicas, and resumes after a restart of either end. docs/guides/files.md
// says how to make its certificates.
//
//	go run ./examples/mirror -rail 127.0.0.1:7400 -dir copies       # a replica
//	go run ./examples/mirror -rail 127.0.0.1 FILE 127.0.0.1:7400    # the sender
//
// The file moves in segments, so it may be larger than memory: the sender holds 4 MiB for each replica. It asks what a replica has, and
// goes on from there. After an error it asks again, unless that cannot help, as with a full disk or a rejected certificate.
//
// The call for a segment carries only a reference. The replica gets the bytes with rma.Background, and answers once it has written them.
// One segment is in flight for each replica, so use larger segments on a long path. A replica deletes an unfinished .part file only if it
// cannot write to it.
//
// Only the reply to the last call, commit, means that the file is safe: the replica has compared its SHA-256, synced it, and named it by
// that checksum. The copy keeps neither the file's name nor its mode. The checksum also identifies the upload, so each request may run
// twice, and none can reach another upload after a restart. If a copy is damaged, even one that was committed earlier, the commit fails
// and removes it; run the sender again.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

func main() {
	var files actors.TLSPaths
	cfg := actors.Config{
		RequireTLS: true,
		JSONTypes:  map[string]any{"status": status{}, "segment": segment{}, "commit": commit{}, "progress": progress{}},
		Errors:     map[string]error{"checksum": errChecksum, "storage": errStorage},
	}
	dir := flag.String("dir", "", "be a replica, and keep the copies in this directory")
	flag.StringVar(&files.Certificate, "cert", "node.pem", "this node's certificate")
	flag.StringVar(&files.Key, "key", "node.key", "its private key")
	flag.StringVar(&files.Authorities, "ca", "ca.pem", "the CA's certificate")
	flag.Func("rail", "a local address or NIC, such as eth1:7400; repeat for each NIC", func(text string) error {
		binding, err := rail.ParseBinding(text)
		cfg.Rails = append(cfg.Rails, binding)
		return err
	})
	flag.Func("advertise", "where peers reach the previous -rail, if that is behind NAT or a proxy", func(address string) error {
		if len(cfg.Rails) == 0 {
			return errors.New("it must follow a -rail")
		}
		cfg.Rails[len(cfg.Rails)-1].Advertise = address
		return nil
	})
	flag.Parse()
	if *dir == "" && flag.NArg() < 2 || *dir != "" && flag.NArg() > 0 {
		log.Fatal("give either -dir, or a file and the addresses of its replicas")
	}
	var err error
	if cfg.TLS, err = actors.TLSFiles(files); err != nil {
		log.Fatal(err)
	}
	if err := run(cfg, *dir, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(cfg actors.Config, dir string, args []string) error {
	running, release := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer release()
	if dir != "" {
		cfg.Setup = func(node *actors.Node) error { return startReplica(node, dir) }
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	node, err := actors.Start(actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return logger })), cfg)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := node.Shutdown(ctx); err != nil { // the commit's reply is the confirmation, so this is no failure
			log.Print(err)
		}
	}()
	if dir == "" {
		return mirror(running, node, args[0], args[1:])
	}
	fmt.Println("serving at", node.Address())
	<-running.Done()
	return nil
}
