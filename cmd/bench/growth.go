package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// firstRelease is the commit that growth compares orch with, unless -baseline names another.
const firstRelease = "ccc3bbf"

// growth measures the start and a large evaluation beside an older orch. The two take turns, so that a change in the
// machine's speed affects both.
func (b *bench) growth(ctx context.Context) error {
	if _, err := os.Stat(b.orch); err != nil {
		return err
	}
	old, err := b.buildBaseline(ctx)
	if err != nil {
		return fmt.Errorf("cannot build the baseline: %w; name a binary with -baseline", err)
	}
	programs := [2]string{filepath.Join(b.dir, "orch-now"), filepath.Join(b.dir, "orch-then")}
	var sizes [2]int64
	for i, from := range []string{b.orch, old} {
		if sizes[i], err = install(from, programs[i]); err != nil {
			return err
		}
	}
	loop, err := b.writeLoop()
	if err != nil {
		return err
	}
	than := filepath.Base(b.baseline)
	for _, c := range []struct {
		what   string
		args   []string
		rounds int
	}{
		{"orch version", []string{"version"}, 20 * b.rounds},
		{"orch eval, 10,000 services", []string{"eval", loop}, 4 * b.rounds},
	} {
		var times [2][]time.Duration
		for i := range 2 * (c.rounds + 1) {
			d, err := timed(b.quiet(ctx, programs[i%2], c.args...).Run)
			if err != nil {
				return fmt.Errorf("%s %s: %w", programs[i%2], c.args[0], err)
			}
			if i >= 2 { // the first round fills the caches
				times[i%2] = append(times[i%2], d)
			}
		}
		b.rows = append(b.rows, row{
			what: c.what, got: median(times[0]), peer: median(times[1]), than: than, note: "whole process",
		})
		memory := row{what: "the same, peak memory", than: than, note: "with the binary's shared pages"}
		var failed [2]error
		memory.gotBytes, failed[0] = b.peakMemory(ctx, programs[0], c.args)
		memory.peerBytes, failed[1] = b.peakMemory(ctx, programs[1], c.args)
		if err := cmp.Or(failed[:]...); err != nil {
			memory = row{what: memory.what, note: "not measured, as it needs GNU time: " + err.Error()}
		}
		b.rows = append(b.rows, memory)
	}
	b.rows = append(b.rows, row{what: "size of the binary", gotBytes: sizes[0], peerBytes: sizes[1], than: than})
	return nil
}

// install copies a program in small writes, as a download does, and returns its size. Linux maps a file in pieces as
// large as the writes that made it, so the same program shows up to twice the resident memory after one large write.
func install(from, to string) (int64, error) {
	in, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return 0, err
	}
	size, err := io.Copy(struct{ io.Writer }{out}, struct{ io.Reader }{in}) // not by the kernel
	return size, errors.Join(err, out.Sync(), out.Close())
}

// buildBaseline returns the older orch: the file that -baseline names, or else a build of that commit.
func (b *bench) buildBaseline(ctx context.Context) (string, error) {
	if _, err := os.Stat(b.baseline); err == nil {
		return b.baseline, nil
	}
	archive, source := filepath.Join(b.dir, "baseline.tar"), filepath.Join(b.dir, "baseline")
	if err := os.Mkdir(source, 0o700); err != nil {
		return "", err
	}
	build := exec.CommandContext(ctx, "go", "build", "-C", source, "-trimpath", "-ldflags=-s -w", "./cmd/orch")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	for _, step := range []*exec.Cmd{
		exec.CommandContext(ctx, "git", "archive", "--output", archive, b.baseline),
		exec.CommandContext(ctx, "tar", "-xf", archive, "-C", source),
		build,
	} {
		if _, err := output(step); err != nil {
			return "", err
		}
	}
	return filepath.Join(source, "orch"), nil
}

// quiet returns a command whose output is discarded.
func (b *bench) quiet(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = b.environment(b.dir)
	return cmd
}

// peakMemory returns the median of the largest resident size of a command's processes, in bytes. It uses GNU time, as
// Linux would count this large process into the peak of its own children.
func (b *bench) peakMemory(ctx context.Context, program string, args []string) (int64, error) {
	report := filepath.Join(b.dir, "peak")
	var all []int64
	for range b.rounds {
		cmd := b.quiet(ctx, "time", append([]string{"-f", "%M", "-o", report, program}, args...)...)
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
