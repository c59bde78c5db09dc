package runtimetest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"orch/agent/task"
)

// exec runs the test program in a task, and returns the end of its output.
func (s *suite) exec(ctx context.Context, id string, steps ...string) (exit int, output string, err error) {
	var out task.Tail
	c := &task.Command{Argv: append([]string{s.f.Prog}, steps...), Stdout: &out, Stderr: &out}
	exit, err = s.rt.Exec(ctx, id, c)
	return exit, out.String(), err
}

// screen collects a terminal's output.
type screen struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *screen) shows(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.text.String(), text)
}

// terminal runs a program in a terminal: it has a size that changes, and Ctrl-C interrupts it.
func terminal(s *suite) {
	t := s.task("wait")
	s.start(t)
	s.ready(t.ID, "ready")
	in, keys := io.Pipe()
	sizes, out := make(chan task.Size), &screen{}
	ended := make(chan int, 1)
	go func() {
		exit, err := s.rt.Exec(s.Context(), t.ID, &task.Command{
			Argv:  []string{s.f.Prog, "size=132x50", "out=now", "copy"},
			Stdin: in, Stdout: out, Sizes: sizes, Terminal: &task.Size{Columns: 0, Rows: 0},
		})
		if err != nil {
			s.Error(err)
		}
		ended <- exit
	}()
	s.until("the terminal has a size", func() bool { return out.shows("80x24\r\n") })
	sizes <- task.Size{Columns: 132, Rows: 50}
	s.until("the size has changed", func() bool { return out.shows("132x50\r\nnow\r\n") })
	_, _ = io.WriteString(keys, "typed\r")
	s.until("it is echoed and copied", func() bool { return out.shows("typed\r\ntyped\r\n") })
	_, _ = io.WriteString(keys, "\x03")
	if exit := <-ended; exit != 128+2 {
		s.Errorf("after Ctrl-C: exit code %d", exit)
	}
	if _, err := keys.Write([]byte("x")); err == nil {
		s.Error("the input is still open")
	}
}

// slow is a writer that makes a pause when it has almost all, and the command has ended.
type slow struct {
	text  bytes.Buffer
	after int
	pause func()
}

func (s *slow) Write(p []byte) (int, error) {
	if s.text.Len() > s.after && s.pause != nil {
		s.pause()
		s.pause = nil
	}
	return s.text.Write(p)
}

// streams passes input with its end, and gets all of the output, however late it is read.
func streams(s *suite) {
	t := s.task("wait")
	s.start(t)
	s.ready(t.ID, "ready")
	all := bytes.Repeat([]byte("0123456789abcdef"), 200_000)
	out, problems := &slow{after: len(all) - 60_000}, &bytes.Buffer{}
	out.pause = func() {
		late := time.NewTimer(1500 * time.Millisecond) // longer than a background process may keep the output open
		defer late.Stop()
		<-late.C
	}
	exit, err := s.rt.Exec(s.Context(), t.ID, &task.Command{
		Argv: []string{s.f.Prog, "copy", "err=x", "exit=4"}, Stdin: io.NopCloser(bytes.NewReader(all)),
		Stdout: out, Stderr: problems,
	})
	if exit != 4 || err != nil || !bytes.Equal(out.text.Bytes(), all) || problems.String() != "x\n" {
		s.Errorf("exit code %d, %v, %d bytes of %d, and %q", exit, err, out.text.Len(), len(all), problems.String())
	}

	signals := make(chan task.Signal, 1)
	ready := &screen{}
	ended := make(chan int, 1)
	go func() {
		exit, _ := s.rt.Exec(s.Context(), t.ID, &task.Command{
			Argv: []string{s.f.Prog, "wait"}, Stdout: ready, Stderr: ready, Signals: signals,
		})
		ended <- exit
	}()
	s.until("the command is ready", func() bool { return ready.shows("ready") })
	signals <- 15
	s.until("the command has ended after SIGTERM", func() bool { return len(ended) > 0 })
	if exit := <-ended; exit != 7 || !ready.shows("bye terminated") {
		s.Errorf("after SIGTERM: exit code %d, %q", exit, ready.text.String())
	}
}

// background runs a command that leaves a process, which keeps its output open.
func background(s *suite) {
	mark := "/tmp/orch-suite-" + filepath.Base(s.TempDir()) + "-" + s.f.Cluster
	defer os.Remove(mark)
	t := s.task("wait")
	s.f.tmp(t)
	s.start(t)
	s.ready(t.ID, "ready")
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	exit, out, err := s.exec(ctx, t.ID, "linger="+mark, "out=done", "exit=3")
	if exit != 3 || out != "done\n" || err != nil || errors.Is(ctx.Err(), context.DeadlineExceeded) {
		s.Errorf("exit code %d, %q, %v", exit, out, err)
	}
}
