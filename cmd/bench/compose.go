package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// composeFile returns a Compose file whose services each have a container name, a password, a folder, a published port
// and a dependency.
func composeFile(services int) []byte {
	var text strings.Builder
	text.WriteString("name: big\nservices:\n")
	for i := range services {
		fmt.Fprintf(&text, `  s%[1]d:
    image: app:1
    container_name: big_s%[1]d
    restart: always
    ports: ["%[2]d:80"]
    volumes: ["./s%[1]d/data:/data"]
    environment:
      LEVEL: info
      PEER: http://s%[3]d:80
      DB_PASSWORD: password-%[1]d
`, i, 10000+i, i/2)
		if i > 0 {
			fmt.Fprintf(&text, "    depends_on: [s%d]\n", (i-1)/2)
		}
	}
	return []byte(text.String())
}

// compose measures `orch eval` of a Compose file with 5,000 services beside one with 500. The two take turns, so that a
// change in the machine's speed affects both.
func (b *bench) compose(ctx context.Context) error {
	uncached := *b
	uncached.dir = filepath.Join(b.dir, "compose")
	if err := os.Mkdir(uncached.dir, 0o700); err != nil {
		return err
	}
	// With a file in the place of the cache's folder, every round compiles the playbook, as a first run does.
	if err := os.WriteFile(filepath.Join(uncached.dir, "orch"), nil, 0o600); err != nil {
		return err
	}
	var args [2][]string
	for i, services := range []int{5000, 500} {
		args[i] = []string{"eval", filepath.Join(uncached.dir, fmt.Sprintf("%d.yml", services))}
		if err := os.WriteFile(args[i][1], composeFile(services), 0o600); err != nil {
			return err
		}
	}
	var times, cpu [2][]time.Duration
	for i := range 2 * b.rounds {
		cmd := exec.CommandContext(ctx, b.orch, args[i%2]...)
		cmd.Env = uncached.environment(uncached.dir)
		d, err := timed(cmd.Run)
		if err != nil {
			return fmt.Errorf("%s: %w", cmd, err)
		}
		times[i%2] = append(times[i%2], d)
		cpu[i%2] = append(cpu[i%2], cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	}
	const than, goal = "for 500 services", "12"
	memory := row{what: "the same, peak memory", than: than, goal: goal, note: "with the binary's shared pages"}
	var failed [2]error
	memory.gotBytes, failed[0] = uncached.peakMemory(ctx, args[0])
	memory.peerBytes, failed[1] = uncached.peakMemory(ctx, args[1])
	if err := cmp.Or(failed[:]...); err != nil {
		memory = row{what: memory.what, note: "not measured, as it needs GNU time: " + err.Error()}
	}
	b.rows = append(b.rows, row{
		what: "orch eval, Compose file with 5,000 services", got: median(times[0]), peer: median(times[1]),
		than: than, goal: goal, note: "whole process, output as JSON included",
	}, row{what: "the same, CPU time", got: median(cpu[0]), peer: median(cpu[1]), than: than, goal: goal}, memory)
	return nil
}

// peakMemory returns the median of the largest resident size of a command's processes, in bytes. It uses GNU time, as
// Linux would count this large process into the peak of its own children.
func (b *bench) peakMemory(ctx context.Context, args []string) (int64, error) {
	report := filepath.Join(b.dir, "peak")
	var all []int64
	for range b.rounds {
		cmd := exec.CommandContext(ctx, "time", append([]string{"-f", "%M", "-o", report, b.orch}, args...)...)
		cmd.Env = b.environment(b.dir)
		if err := cmd.Run(); err != nil {
			return 0, err
		}
		text, err := os.ReadFile(report)
		if err != nil {
			return 0, err
		}
		kib, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if err != nil {
			return 0, err
		}
		all = append(all, kib<<10)
	}
	return median(all), nil
}
