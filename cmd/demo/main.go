// Command demo runs playbooks/tick.star on a machine that may have no registry and
// no Docker. It pulls or builds the images (or, without Docker, the programs),
// starts `orch run` as a child process, prints the dashboard's URL, and forwards
// Ctrl-C. If a pulled image doesn't become ready, it starts again with one that it
// builds. `make demo` runs it.
//
//	go run ./cmd/demo -orch bin/orch            runs until Ctrl-C
//	go run ./cmd/demo -orch bin/orch -check     tests the demo and exits
//	go run ./cmd/demo -prepare                  only prints --set parameters
//
// All its files are in one cache folder; it never changes the user's own cluster.
// Each run has a new cluster, which is deleted afterwards with its volumes.
// It doesn't need the docker CLI.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"orch/engine/membership/datadir"
)

func main() {
	if err := demo(); err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

func demo() (err error) {
	orch := flag.String("orch", "bin/orch", "the orch program")
	playbook := flag.String("playbook", "playbooks/tick.star", "the playbook to run")
	runtime := flag.String("runtime", "", "docker or process (default: docker where orch can use it)")
	cache := flag.String("cache", "", "folder for built programs (default: orch/demo in the user's cache folder)")
	build := flag.Bool("build", false, "use only images that the demo builds, and contact no registry")
	check := flag.Bool("check", false, "exit when the dashboard shows points, and check that nothing is left")
	prepare := flag.Bool("prepare", false, "build images or programs, print the --set parameters, and exit")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if *cache == "" {
		dir, err := os.UserCacheDir()
		if err != nil {
			return fmt.Errorf("no cache folder (set one with -cache): %w", err)
		}
		*cache = filepath.Join(dir, "orch", "demo")
	}
	if *cache, err = filepath.Abs(*cache); err != nil { // tasks find their programs by it
		return err
	}
	p := &Preparer{Cache: *cache, Runtime: *runtime, Build: *build, Say: say}
	params, err := p.Prepare(ctx)
	if err != nil {
		return err
	}
	if *prepare {
		for _, s := range params.Args() {
			fmt.Println(s)
		}
		return nil
	}
	run := &Run{
		Orch: *orch, Playbook: *playbook, Params: params, Say: say,
		Home: filepath.Join(*cache, "cluster"), Path: p.Bin(),
	}
	unlock, err := lock(*cache)
	if err != nil {
		return err
	}
	defer unlock()
	if *check {
		return Play(ctx, p, run, func(ctx context.Context) error { return run.Check(ctx, pointsTimeout, p.Docker) })
	}
	err = Play(ctx, p, run, func(ctx context.Context) error { return run.Show(ctx, pointsTimeout) })
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// pointsTimeout is how long the dashboard may take to show points once orch has started.
const pointsTimeout = 2 * time.Minute

// lock keeps other demos from using the cache folder, whose cluster they would delete.
func lock(cache string) (unlock func(), err error) {
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, err
	}
	unlock, err = datadir.Lock(cache)
	if other := (*datadir.InUseError)(nil); errors.As(err, &other) {
		return nil, fmt.Errorf("another demo is running (process %s): stop it first", other.PID)
	}
	return unlock, err
}

var started = time.Now()

// say prints progress to stderr; results go to stdout.
func say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "demo %3.0fs  %s\n", time.Since(started).Seconds(), fmt.Sprintf(format, args...))
}
