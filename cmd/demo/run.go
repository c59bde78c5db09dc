package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"orch/engine/api"
	"orch/internal/wake"
)

// Run is one `orch run` of the playbook, with a data folder of its own.
type Run struct {
	Orch     string // the program
	Playbook string
	Params   Params
	Home     string // ORCH_HOME: the run's data folder; never the user's own
	Path     string // first in PATH, for the process runtime
	Port     int    // of the dashboard; 0: 8888
	Say      func(format string, args ...any)
	// Inspect is called by Check while everything runs; may be nil.
	Inspect func(context.Context) error

	cmd    *exec.Cmd
	exited chan error
}

// stopLimit is how long orch may take to stop its tasks after SIGINT.
const stopLimit = time.Minute

// URL returns the dashboard's URL.
func (r *Run) URL() string { return fmt.Sprintf("http://127.0.0.1:%d", r.port()) }

func (r *Run) port() int { return cmp.Or(r.Port, 8888) }

// Show runs until ctx ends or orch does. It fails if the dashboard has no points within limit.
func (r *Run) Show(ctx context.Context, limit time.Duration) error {
	if err := r.start(os.Stdout, os.Stderr); err != nil {
		return err
	}
	points, err := r.await(ctx, limit)
	if err != nil {
		return err
	}
	r.Say("the dashboard has %s: open %s — Ctrl-C ends the demo", points, r.URL())
	select {
	case err := <-r.exited:
		if err == nil {
			return nil
		}
		return fmt.Errorf("orch ended: %w", err)
	case <-ctx.Done():
		r.Say("stopping …")
		return r.stop()
	}
}

// await waits until the dashboard shows points, and returns how many. If it returns an error, orch has ended.
func (r *Run) await(ctx context.Context, limit time.Duration) (string, error) {
	waiting, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no cpu points within %s", limit))
	defer cancel()
	var (
		work     sync.WaitGroup
		services []*api.ServiceStatus
		points   string
		seen     = make(chan error, 1)
	)
	work.Go(func() { services = watchServices(waiting, r.Home) })
	work.Go(func() {
		var err error
		points, err = r.waitPoints(waiting)
		seen <- err
	})
	var err error
	exited := false
	select {
	case err = <-r.exited:
		exited = true
	case err = <-seen:
	}
	cancel()
	work.Wait()
	switch {
	case exited && err == nil: // somebody has stopped it
		return "", errors.New("orch ended before the dashboard had points: exit status 0")
	case exited:
		return "", &NotReadyError{fmt.Errorf("orch ended before the dashboard had points: %w", err), services}
	case err == nil:
		return points, nil
	case ctx.Err() != nil:
		r.Say("stopping …")
		return "", cmp.Or(r.stop(), ctx.Err())
	}
	return "", errors.Join(&NotReadyError{err, services}, r.stop())
}

// Check runs until the dashboard shows points, for at most limit, then sends SIGINT
// to orch and checks that it exits with 0 and leaves nothing behind. An error
// contains the end of orch's output.
func (r *Run) Check(ctx context.Context, limit time.Duration, docker *Docker) (err error) {
	if err := os.MkdirAll(r.Home, 0o755); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(filepath.Dir(r.Home), filepath.Base(r.Home)+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	defer func() {
		if err != nil {
			out, _ := os.ReadFile(log.Name()) // may be incomplete
			err = fmt.Errorf("%w\n--- the end of orch's output (%s) ---\n%s", err, log.Name(), tail(string(out), 60))
		}
	}()
	programs := filepath.Join(filepath.Dir(r.Path), "programs")
	before := programsRunning(programs)
	if err := r.start(log, log); err != nil {
		return err
	}
	points, err := r.await(ctx, limit)
	if err != nil {
		return err
	}
	r.Say("the dashboard at %s has %s", r.URL(), points)
	if r.Inspect != nil {
		if err := r.Inspect(ctx); err != nil {
			return errors.Join(err, r.stop())
		}
	}
	r.Say("sending SIGINT to orch …")
	if err := r.stop(); err != nil {
		return err
	}
	left := slices.DeleteFunc(programsRunning(programs), func(p string) bool { return slices.Contains(before, p) })
	if docker != nil {
		// This is checked even if ctx has ended by now.
		objects, err := docker.Objects(context.WithoutCancel(ctx), r.clusterID(), "containers", "networks")
		if err != nil {
			return err
		}
		left = append(left, objects...)
	}
	if len(left) > 0 {
		return fmt.Errorf("orch left behind: %s", strings.Join(left, ", "))
	}
	r.Say("orch exited with 0 and left nothing behind: the demo works")
	return nil
}

// start starts orch in a process group of its own, so that it gets a terminal's
// Ctrl-C only once, from the demo.
func (r *Run) start(stdout, stderr io.Writer) error {
	// Another server on the port would be mistaken for the dashboard.
	l, err := net.Listen("tcp", fmt.Sprintf(":%d", r.port()))
	if err != nil {
		return fmt.Errorf("port %d is needed for the dashboard: %w", r.port(), err)
	}
	l.Close()
	if err := os.MkdirAll(r.Home, 0o755); err != nil {
		return err
	}
	params := Params{"dashboard_port": strconv.Itoa(r.port())}
	maps.Copy(params, r.Params)
	args := append([]string{"run", r.Playbook}, params.Args()...)
	r.Say("%s %s", r.Orch, strings.Join(args, " "))
	r.cmd = r.command(context.Background(), args...)
	r.cmd.Stdout, r.cmd.Stderr = stdout, stderr
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := r.cmd.Start(); err != nil {
		return fmt.Errorf("cannot start orch: %w", err)
	}
	r.exited = make(chan error, 1)
	go func() { r.exited <- r.cmd.Wait() }()
	return nil
}

// command returns an orch command for the run's cluster.
func (r *Run) command(ctx context.Context, args ...string) *exec.Cmd {
	orch := r.Orch
	if abs, err := filepath.Abs(orch); err == nil { // a bare name is a file too, not a program in PATH
		orch = abs
	}
	cmd := exec.CommandContext(ctx, orch, args...)
	cmd.Env = append(os.Environ(), "ORCH_HOME="+r.Home, "ORCH_CONTEXT=local",
		"PATH="+r.Path+string(os.PathListSeparator)+os.Getenv("PATH"))
	return cmd
}

// stop ends orch with SIGINT. If it doesn't exit in time, it is killed, which is an
// error.
func (r *Run) stop() error {
	if err := r.cmd.Process.Signal(os.Interrupt); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case err := <-r.exited:
		if err != nil {
			return fmt.Errorf("orch failed after SIGINT: %w", err)
		}
		return nil
	case <-time.After(stopLimit):
		// The whole group is killed: a surviving child would keep the output open.
		syscall.Kill(-r.cmd.Process.Pid, syscall.SIGKILL)
		<-r.exited
		return fmt.Errorf("orch still ran %s after SIGINT and was killed", stopLimit)
	}
}

// waitPoints waits until the dashboard shows cpu points, and returns how many.
func (r *Run) waitPoints(ctx context.Context) (string, error) {
	var last error
	for {
		points, err := DashboardPoints(ctx, r.URL())
		if err == nil {
			return points, nil
		}
		if last == nil || ctx.Err() == nil { // a request that ctx has interrupted says nothing about the dashboard
			last = err
		}
		if !pause(ctx) {
			return "", fmt.Errorf("%w; last: %w", context.Cause(ctx), last)
		}
	}
}

// pause waits between two polls, and reports whether ctx is still active.
func pause(ctx context.Context) bool { return wake.Sleep(ctx, 300*time.Millisecond) }

// programsRunning returns the processes whose program is below dir, as far as the
// user may see them in /proc.
func programsRunning(dir string) []string {
	exes, _ := filepath.Glob("/proc/[0-9]*/exe")
	var names []string
	for _, exe := range exes {
		path, err := os.Readlink(exe)
		if err == nil && strings.HasPrefix(path, dir+string(filepath.Separator)) {
			names = append(names, fmt.Sprintf("process %s (%s)", filepath.Base(filepath.Dir(exe)), filepath.Base(path)))
		}
	}
	return names
}
