package restic

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	interruptTimeout    = 10 * time.Second // how long restic has to release its lock before it is killed
	minTraffic          = 256 << 10        // bytes that count as progress; retries and keepalives move fewer
	defaultStallTimeout = 5 * time.Minute
	niceness            = 10
)

func (r Repository) stallTimeout() time.Duration { return cmp.Or(r.StallTimeout, defaultStallTimeout) }

func (r Repository) reportRetry(why string) {
	if r.Retrying != nil {
		r.Retrying(why)
	}
}

// call is one run of restic.
type call struct {
	args    []string
	dir     string
	dirName string // another path of dir, which restic records
	stdin   *os.File
	stdout  io.Writer    // nil: it is dropped
	isBusy  func() bool  // whether there is progress that restic's traffic doesn't show
	written func(uint64) // is told now and then how many bytes restic has written
	// take sees each line of the standard error first. Those that it takes are no part of the messages.
	take func(line []byte) bool
}

// runOnce runs one restic process and returns its messages. Unlike run, it takes restic's word for why a repository
// can't be opened.
func (r Repository) runOnce(ctx context.Context, c call) (*messages, error) {
	// restic is interrupted when running ends: with ctx, after a stall, or when msgs gives up on its retries.
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	msgs := &messages{
		secrets: []string{r.Password, r.Access.Env[SecretAccessKey]}, isLocal: strings.HasPrefix(r.URL, "/"),
		giveUp: func() { stop(nil) }, retrying: r.reportRetry, retries: map[string]int{},
	}
	defer r.reportRetry("")
	var files secretFiles
	defer files.remove()
	cmd, err := r.command(running, &files, c.args)
	if err != nil {
		return msgs, err
	}
	out := c.attach(cmd, msgs)

	runtime.LockOSThread() // restic dies with the thread that has started it
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return msgs, fmt.Errorf("cannot start restic: %w", cmp.Or(context.Cause(ctx), err))
	}
	pid := cmd.Process.Pid
	syscall.Setpriority(syscall.PRIO_PGRP, pid, niceness)
	lowerDiskPriority(pid)

	watched := make(chan struct{})
	exited := make(chan struct{})
	go func() {
		defer close(watched)
		hasStalled := r.watch(running, pid, c, out.printedBytes)
		if hasStalled {
			stop(ErrStalled)
		}
		killUnlessExited(cmd.Process, exited)
	}()
	err = cmd.Wait()
	close(exited)
	if err != nil && files.sshLog != "" {
		syscall.Kill(-pid, syscall.SIGKILL) // an ssh that waits for its server would outlive restic
	}
	cause := context.Cause(running) // ErrStalled only counts if it came before restic's end.
	stop(nil)
	<-watched

	out.stderr.flush()
	if err != nil { // The cause, such as a rejected key, may be in ssh's log.
		log, _ := os.ReadFile(files.sshLog) // There is none without ssh.
		out.stderr.Write(log)
	}
	msgs.hasPrinted = out.stdoutBytes.Load() > 0

	switch {
	case err == nil:
		return msgs, nil
	case ctx.Err() != nil:
		return msgs, fmt.Errorf("restic was stopped: %w", context.Cause(ctx))
	case errors.Is(cause, ErrStalled):
		return msgs, &failure{kind: ErrStalled, text: fmt.Sprintf("%v: restic has made no progress for %v%s",
			ErrStalled, r.stallTimeout(), msgs.quote())}
	}
	return msgs, msgs.explain(cmd.ProcessState.ExitCode(), err)
}

// processOutput receives and counts what restic prints.
type processOutput struct {
	stderr      lineWriter
	stdoutBytes atomic.Uint64
	stderrBytes atomic.Uint64
}

func (o *processOutput) printedBytes() uint64 { return o.stdoutBytes.Load() + o.stderrBytes.Load() }

// attach gives a command the call's folder and streams. The standard error goes to msgs.
func (c call) attach(cmd *exec.Cmd, msgs *messages) *processOutput {
	cmd.Dir = c.dir
	if c.dirName != "" {
		cmd.Env = append(cmd.Env, "PWD="+c.dirName) // restic's os.Getwd prefers it, as it leads to the same folder.
	}
	if c.stdin != nil { // A nil *os.File would make an io.Reader that isn't nil.
		cmd.Stdin = c.stdin
	}
	out := &processOutput{}
	out.stderr.line = func(line []byte) {
		if c.take == nil || !c.take(line) {
			msgs.add(line)
		}
	}
	cmd.Stdout = counter{cmp.Or(c.stdout, io.Discard), &out.stdoutBytes}
	cmd.Stderr = counter{&out.stderr, &out.stderrBytes}
	return out
}

// killUnlessExited kills a process that was interrupted and doesn't exit in time. exec.Cmd.WaitDelay would do that too,
// but would also cut off a slow reader of the output after restic has succeeded.
func killUnlessExited(p *os.Process, exited <-chan struct{}) {
	select {
	case <-exited:
	case <-time.After(interruptTimeout):
		p.Kill()
	}
}

// watch returns true once restic has stalled, or false when ctx ends.
func (r Repository) watch(ctx context.Context, pid int, c call, printed func() uint64) bool {
	// Ticks are counted, not the time, so that a host that was suspended doesn't blame the target.
	const tick = 250 * time.Millisecond
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var trafficAtProgress int64
	for idle := time.Duration(0); idle < r.stallTimeout(); idle += tick {
		select {
		case <-ctx.Done():
			return false
		case <-ticker.C:
		}
		read, written, known := transferred(pid)
		if known && c.written != nil {
			c.written(written)
		}
		traffic := int64(read + written - printed()) // restic prints its status even while the target hangs.
		isBusy := c.isBusy != nil && c.isBusy()
		// Where the traffic isn't known, a stall can't be told from work.
		if isBusy || !known || traffic-trafficAtProgress >= minTraffic {
			trafficAtProgress = traffic
			idle = 0
			r.reportRetry("")
		}
	}
	return true
}

// output runs restic without a lock, and returns what it prints.
func (r Repository) output(ctx context.Context, args ...string) ([]byte, *messages, error) {
	var out bytes.Buffer
	msgs, err := r.run(ctx, call{args: append([]string{"--no-lock"}, args...), stdout: &out})
	return out.Bytes(), msgs, err
}

type counter struct {
	to io.Writer
	n  *atomic.Uint64
}

func (c counter) Write(p []byte) (int, error) {
	c.n.Add(uint64(len(p)))
	return c.to.Write(p)
}

// lineWriter passes on each line that is written to it, or the start of a very long one.
type lineWriter struct {
	line func([]byte)
	rest []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	const longest = 64 << 10
	for part := range bytes.Lines(p) {
		w.rest = append(w.rest, part[:min(len(part), longest-len(w.rest))]...)
		if part[len(part)-1] == '\n' {
			w.flush()
		}
	}
	return len(p), nil
}

func (w *lineWriter) flush() {
	if line := bytes.TrimSpace(w.rest); len(line) > 0 {
		w.line(line)
	}
	w.rest = w.rest[:0]
}
