package runtimetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"orch/agent/task"
)

// RunWhole tests task.Command.Whole. Tasks need sh for it.
func RunWhole(t *testing.T, f Fixture) {
	s := &suite{T: t, f: f, rt: f.New(t)}
	t.Cleanup(func() {
		s.clean()
		s.check(s.rt.Prune(context.Background(), nil, true))
	})
	running := s.task("wait")
	s.start(running)
	s.ready(running.ID, "ready")
	run := func(script string, out io.Writer) (int, error) {
		return s.rt.Exec(s.Context(), running.ID, &task.Command{
			Argv: []string{"sh", "-c", script}, Stdout: out, Stderr: io.Discard, Whole: true,
		})
	}

	// dockerd drops what it hasn't read from a command 2 s after its end (ProcessEvent in daemon/monitor.go). That
	// happens if the output just exceeds its buffers, which hold 1 to 2 MB.
	var all sync.WaitGroup
	for size := 1_000_000; size <= 2_600_000; size += 100_000 {
		all.Go(func() {
			out := &slow{after: -1, pause: func() { <-time.After(4 * time.Second) }}
			exit, err := run(fmt.Sprintf("printf %%0%dd 0", size), out)
			if exit != 0 || err != nil || !bytes.Equal(out.text.Bytes(), bytes.Repeat([]byte("0"), size)) {
				s.Errorf("with a slow reader: exit code %d, %v, %d bytes of %d", exit, err, out.text.Len(), size)
			}
		})
	}
	all.Wait()

	var out bytes.Buffer
	if exit, err := run("read line; printf half; exit 3", &out); exit != 3 || err != nil || out.String() != "half" {
		s.Errorf("a command that fails: exit code %d, %v, %q", exit, err, &out)
	}
	if exit, err := run("echo all", full{}); !errors.Is(err, errFull) {
		s.Errorf("with a reader that fails: exit code %d, %v", exit, err)
	}
	if f.Image == "" { // in a container, the end of the command is the end of its output
		if exit, err := run("echo half; sleep 60 &", io.Discard); !errors.Is(err, task.ErrCutShort) {
			s.Errorf("with a background process that may write more: exit code %d, %v", exit, err)
		}
		return
	}
	kill := &slow{after: -1, pause: func() { all.Go(func() { _ = s.rt.Signal(s.Context(), running.ID, "SIGKILL") }) }}
	if exit, err := run("printf %01000d 0; exec "+f.Prog+" wait", kill); exit == 0 && err == nil {
		s.Error("a command has succeeded whose container was killed")
	}
	all.Wait()
}

var errFull = errors.New("it is full")

type full struct{}

func (full) Write([]byte) (int, error) { return 0, errFull }
