package runtimetest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"orch/agent/backup/freeze"
	"orch/agent/runtime/proctree"
	"orch/agent/task"
	"orch/agent/tunnel/taskcopy"
	"orch/engine/api"
	"orch/internal/child"
)

// tickers are programs that keep appending to the files of a folder.
type tickers struct {
	*suite
	folder string
	inside string // the folder's path in tasks
}

// newTickers starts a task that is never frozen. It serves as a clock: while it ticks, the others would have.
func newTickers(s *suite) tickers {
	k := tickers{suite: s, folder: s.TempDir(), inside: "/ticks"}
	if s.f.Image == "" {
		k.inside = k.folder
	}
	s.start(k.task("tick=clock"))
	return k
}

// task returns a task whose steps name files of the folder.
func (k tickers) task(steps ...string) *task.Task {
	t := k.suite.task(k.steps(steps...)...)
	if k.inside != k.folder {
		t.Spec.Mounts = []*api.Mount{{Type: api.MountBind, Source: k.folder, Target: k.inside}}
	}
	return t
}

func (k tickers) steps(steps ...string) (all []string) {
	for _, step := range steps {
		all = append(all, strings.Replace(step, "=", "="+k.inside+"/", 1))
	}
	return all
}

func (k tickers) sizes(files ...string) (all []int64) {
	for _, name := range files {
		var size int64
		if info, err := os.Stat(filepath.Join(k.folder, name)); err == nil {
			size = info.Size()
		}
		all = append(all, size)
	}
	return all
}

func (k tickers) await(ticks int64, files ...string) {
	k.Helper()
	for i, before := range k.sizes(files...) {
		k.until(files[i]+" is written to", func() bool { return k.sizes(files[i])[0] >= before+ticks })
	}
}

func (k tickers) wantRunning(files ...string) {
	k.Helper()
	k.await(2, files...)
}

func (k tickers) wantFrozen(files ...string) {
	k.Helper()
	before := k.sizes(files...)
	k.await(50, "clock")
	if !slices.Equal(k.sizes(files...), before) {
		k.Errorf("%q grew from %d to %d while frozen", files, before, k.sizes(files...))
	}
}

func freezes(s *suite) {
	k := newTickers(s)
	t := k.task("ticker=orphan", "tick=main")
	s.start(t)
	ctx, cancel := context.WithCancel(s.Context())
	var command sync.WaitGroup
	defer command.Wait()
	defer cancel()
	first := s.rt
	command.Go(func() {
		argv := append([]string{s.f.Prog}, k.steps("tick=command")...)
		_, _ = first.Exec(ctx, t.ID, &task.Command{Argv: argv, Stdout: io.Discard, Stderr: io.Discard})
	})
	files := []string{"main", "orphan", "command"}
	rt := s.rt.(freeze.Runtime)
	for range 2 {
		k.wantRunning(files...)
		s.check(rt.Freeze(s.Context(), t.ID))
		k.wantFrozen(files...)
		if o, err := s.rt.Inspect(s.Context(), t.ID); err != nil || o.Phase != task.Running {
			s.Errorf("a frozen task is %+v, %v", o, err)
		}
		rt = s.f.New(s.T).(freeze.Runtime)
		for _, want := range []bool{true, false} {
			if was, err := rt.Thaw(s.Context(), t.ID); was != want || err != nil {
				s.Errorf("Thaw returned %v, %v; want %v", was, err, want)
			}
		}
	}
	k.wantRunning(files...)

	s.check(rt.Freeze(s.Context(), t.ID))
	s.check(s.rt.Stop(s.Context(), t))
	if o := s.wait(t.ID); o.ExitCode == 128+int(syscall.SIGKILL) {
		s.Error("a frozen task did not get its stop signal")
	}
	for _, id := range []string{t.ID, "suite/absent.1#1"} {
		if was, err := rt.Thaw(s.Context(), id); was || err != nil {
			s.Errorf("Thaw of %s returned %v, %v", id, was, err)
		}
		if err := rt.Freeze(s.Context(), id); !errors.Is(err, task.ErrEnded) {
			s.Errorf("Freeze of %s returned %v", id, err)
		}
	}
}

// agentArg is the first argument of a process that freezes a task as an agent does. The folder of its records, the
// task, the longest pause and Fixture.Args follow. It thaws the task at the end of its input, and prints the result.
const agentArg child.Kind = "orch-test-agent"

// Main runs the child processes of the suite, and returns if this process isn't one. TestMain must call it. open gets
// Fixture.Args.
func Main(open func(args []string) (freeze.Runtime, error)) {
	child.Dispatch(child.Table{
		child.TaskCopy: taskcopy.Main,
		child.Watchdog: func(args []string) error {
			return freeze.Main(func() ([]freeze.Runtime, error) {
				rt, err := open(args)
				return []freeze.Runtime{rt}, err
			})
		},
		agentArg: func(args []string) error { return agentMain(open, args) },
	})
}

func agentMain(open func(args []string) (freeze.Runtime, error), args []string) error {
	maxPause, _ := time.ParseDuration(args[2])
	var pause *freeze.Pause
	rt, err := open(args[3:])
	if err == nil {
		f := freeze.New([]freeze.Runtime{rt}, &freeze.Watchdog{Dir: args[0], Args: args[3:]}, slog.Default())
		tasks := []freeze.Task{{Runtime: rt.Name(), ID: args[1]}}
		pause, err = f.Freeze(context.Background(), tasks, maxPause, func() {})
	}
	if err == nil {
		fmt.Println("frozen")
		_, _ = io.Copy(io.Discard, os.Stdin)
		_, err = pause.Thaw()
	}
	fmt.Println(err)
	return nil
}

// agent is a process with agentArg whose task is frozen.
type agent struct {
	pid, watchdog int
	thaw          func() string // returns the result
}

func (s *suite) startAgent(records, id string, maxPause time.Duration) (a agent) {
	s.Helper()
	p := child.Command(s.Context(), agentArg, append([]string{records, id, maxPause.String()}, s.f.Args...)...)
	in, out, err := p.StartWithPipes()
	s.check(err)
	s.Cleanup(func() {
		p.Signal(os.Kill)
		_ = p.Wait()
	})
	lines := bufio.NewScanner(out)
	lines.Scan()
	if lines.Text() != "frozen" {
		s.Fatalf("the agent printed %q", lines.Text())
	}
	a.pid = p.Cmd.Process.Pid
	if children := proctree.Descendants(a.pid); len(children) == 1 {
		a.watchdog = children[0]
	}
	a.thaw = func() string {
		in.Close()
		lines.Scan()
		return lines.Text()
	}
	return a
}

// watchdog kills and stops an agent and its watchdog during pauses.
func watchdog(s *suite) {
	k, records := newTickers(s), s.TempDir()
	t := k.task("tick=main")
	s.start(t)
	k.wantRunning("main")
	signal := func(sig syscall.Signal, pids ...int) {
		s.Helper()
		for _, pid := range pids {
			if pid == 0 {
				s.Fatal("the agent has no watchdog")
			}
			s.check(syscall.Kill(pid, sig))
		}
	}
	wantThawed := func() {
		s.Helper()
		k.wantRunning("main")
		s.until("the record is removed", func() bool {
			left, err := os.ReadDir(records)
			return err == nil && len(left) == 0
		})
	}

	a := s.startAgent(records, t.ID, time.Hour)
	k.wantFrozen("main")
	s.want("an undisturbed pause", a.thaw(), "<nil>")
	wantThawed()

	a = s.startAgent(records, t.ID, time.Hour)
	signal(syscall.SIGKILL, a.pid)
	wantThawed()

	a = s.startAgent(records, t.ID, time.Hour)
	signal(syscall.SIGKILL, a.watchdog)
	wantThawed()
	s.want("a pause without its watchdog", a.thaw(), "the watchdog of the pause failed: signal: killed")

	a = s.startAgent(records, t.ID, time.Hour)
	signal(syscall.SIGSTOP, a.watchdog)
	s.want("a pause whose watchdog was stopped", a.thaw(), "<nil>")
	wantThawed()

	a = s.startAgent(records, t.ID, 3*time.Second)
	signal(syscall.SIGSTOP, a.pid)
	wantThawed()
	signal(syscall.SIGCONT, a.pid)
	s.want("the pause of a stopped agent", a.thaw(), "the tasks were thawed after max_pause (3s)")

	a = s.startAgent(records, t.ID, time.Hour)
	signal(syscall.SIGSTOP, a.pid)
	s.until("the agent is stopped", func() bool { return proctree.IsStopped(a.pid) })
	signal(syscall.SIGKILL, a.watchdog, a.pid)
	k.wantFrozen("main")
	runtimes := []freeze.Runtime{s.rt.(freeze.Runtime)}
	freeze.New(runtimes, &freeze.Watchdog{Dir: records}, slog.New(slog.DiscardHandler)).ThawLeftovers(s.Context())
	wantThawed()
}
