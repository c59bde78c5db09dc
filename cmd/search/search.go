package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
)

// excerptLines is how much of a failure's output is printed.
const excerptLines = 6

// search keeps its workers busy with properties, and reports their failures.
type search struct {
	properties []*property
	runner     runner
	workers    int
	out        io.Writer
	repeats    []string // the command for each failure
}

// run searches until the time is up. The first interrupt lets the current runs finish, because some tests have to stop
// their daemons. The second one kills them.
func (s *search) run(length time.Duration, interrupts <-chan os.Signal) {
	ctx, kill := context.WithCancel(context.Background())
	defer kill()
	began := time.Now()
	results := make(chan result)
	running := 0
	isStopping := false
	for {
		p := next(s.properties, s.workers, time.Since(began) >= length)
		if p != nil && running < s.workers && !isStopping {
			p.started++
			running++
			go func() { results <- s.runner.try(ctx, p) }()
			continue
		}
		if running == 0 {
			return
		}
		select {
		case r := <-results:
			running--
			if ctx.Err() == nil {
				s.record(r)
			}
		case <-interrupts:
			if isStopping {
				kill()
			} else {
				fmt.Fprintln(s.out, "\nWaiting for the current runs. Press Ctrl-C again to kill them.")
			}
			isStopping = true
		}
	}
}

func (s *search) record(r result) {
	p := r.property
	p.finished++
	p.spent += r.took
	p.isSkipped = r.isSkipped()
	if r.err == nil {
		return
	}
	p.failed++
	s.repeats = append(s.repeats, s.runner.command(r))
	fmt.Fprintf(s.out, "\nFAIL %s with seed %s (%v)\n", p.name, r.seed, r.err)
	lines := slices.DeleteFunc(strings.Split(r.output, "\n"), func(line string) bool {
		return strings.HasPrefix(line, "=== ") || strings.TrimSpace(line) == ""
	})
	for _, line := range lines[:min(len(lines), excerptLines)] {
		fmt.Fprintf(s.out, "    %.200s\n", strings.Map(printable, strings.TrimSpace(line)))
	}
	// A seed doesn't repeat the timing of goroutines, so this output may be the only evidence.
	log := filepath.Join(os.TempDir(), fmt.Sprintf("orch-search-%s-%s.log", p.name, r.seed))
	if err := os.WriteFile(log, []byte(r.output), 0o600); err != nil {
		log = fmt.Sprintf("cannot save it: %v\n%s", err, r.output)
	}
	fmt.Fprintf(s.out, "  Output: %s\n  Repeat: %s\n", log, s.runner.command(r))
}

// printable keeps the control characters of random input away from the terminal.
func printable(r rune) rune {
	if unicode.IsControl(r) {
		return ' '
	}
	return r
}

func (s *search) summarize() {
	runs := 0
	fmt.Fprintln(s.out, "\n  RUNS  FAILED  SECONDS  PROPERTY")
	for _, p := range s.properties {
		name := p.pkg.ImportPath + " " + p.name
		if p.isSkipped {
			name += " (skipped)"
		} else if p.failed >= enoughFailures {
			name += " (stopped early)"
		}
		fmt.Fprintf(s.out, "%6d  %6d  %7.0f  %s\n", p.finished, p.failed, p.spent.Seconds(), name)
		runs += p.finished
	}
	fmt.Fprintf(s.out, "\n%d of %d runs failed.\n", len(s.repeats), runs)
	for _, command := range s.repeats {
		fmt.Fprintln(s.out, command)
	}
}
