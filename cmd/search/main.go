// Command search runs the properties with fresh seeds, and prints each failing seed with the command that repeats it:
//
//	search [-minutes 30] [-run REGEXP] [-timeout 10m] [PACKAGE...]
//
// A property is a test that calls rapid.Check or testseed.Rand, directly or through its package's other test code. Each
// run is a process of its own, so a panic or a hang is one more failure. The minutes start after the build. Every
// property runs at least once and every run is finished, even if that takes longer.
//
// It exits with 1 if a seed has failed, and with 2 if it couldn't search.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"syscall"
	"time"
)

// defaultTimeout is the same as in `go test`.
const defaultTimeout = 10 * time.Minute

var errFound = errors.New("some seeds have failed")

func main() {
	interrupts := make(chan os.Signal, 2)
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	if err := run(os.Args[1:], os.Stdout, interrupts); errors.Is(err, errFound) {
		os.Exit(1)
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "search:", err)
		os.Exit(2)
	}
}

func run(args []string, out io.Writer, interrupts <-chan os.Signal) error {
	flags := flag.NewFlagSet("search [flags] [packages]", flag.ExitOnError)
	minutes := flags.String("minutes", "30", "`number` of minutes to search after the build")
	pattern := flags.String("run", "", "only run the properties whose names match this `regexp`")
	timeout := flags.Duration("timeout", defaultTimeout, "how long one run may take before it counts as a hang")
	_ = flags.Parse(args) // exits on errors
	length, err := time.ParseDuration(*minutes + "m")
	if err != nil || length <= 0 {
		return fmt.Errorf("invalid minutes %q: use a positive number, as in `make search MINUTES=30`", *minutes)
	}
	if *timeout <= 0 {
		return fmt.Errorf("invalid -timeout %s: use a positive duration, such as 10m", *timeout)
	}
	only, err := regexp.Compile(*pattern)
	if err != nil {
		return fmt.Errorf("invalid -run: %w", err)
	}
	properties, err := discover(flags.Args(), only)
	if err != nil {
		return err
	}
	bin, err := os.MkdirTemp("", "orch-search")
	if err != nil {
		return err
	}
	defer os.RemoveAll(bin)

	fmt.Fprintln(out, "Building the tests.")
	r := runner{bin: bin, timeout: *timeout}
	for _, p := range properties {
		if err := r.build(p); len(interrupts) > 0 {
			return errors.New("interrupted during the build")
		} else if err != nil {
			return err
		}
	}
	s := search{properties: properties, runner: r, workers: runtime.GOMAXPROCS(0), out: out}
	fmt.Fprintf(out, "Searching for %s. Properties: %d. Cores: %d.\n", length, len(properties), s.workers)
	s.run(length, interrupts)
	s.summarize()
	if len(s.repeats) > 0 {
		return errFound
	}
	return nil
}
