package runtimetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/task"
	"orch/engine/api"
)

func (s *suite) want(what, got, want string) {
	s.Helper()
	if got != want {
		s.Errorf("%s:\ngot  %q\nwant %q", what, got, want)
	}
}

func exits(s *suite) {
	o, out := s.run(s.task("out=hello", "exit=3"))
	if o.Phase != task.Exited || o.ExitCode != 3 || o.Error != "" ||
		o.EndedAt.Before(o.StartedAt) || o.Version != "v1" {
		s.Errorf("observed %+v", o)
	}
	if started, err := s.rt.Started(s.Context()); err != nil || started.IsZero() || started.After(o.StartedAt) {
		s.Errorf("the runtime started at %v and its task at %v: %v", started, o.StartedAt, err)
	}
	s.want("output", out, "stdout: hello\n")
	_, out = s.run(s.task("err=oops", "exit=0"))
	s.want("output", out, "stderr: oops\n")
}

func environment(s *suite) {
	t := s.task("env=COLOUR", "env=PASSWORD", "who")
	t.Spec.Env = map[string]string{"COLOUR": "dark red", "PASSWORD": "a \"b\" $c\nd"}
	t.SecretEnv = []string{"PASSWORD"}
	t.Spec.Workdir = "/"
	_, out := s.run(t)
	who := "uid=0 gid=0"
	if !s.f.Root {
		who = fmt.Sprintf("uid=%d gid=%d", os.Geteuid(), os.Getegid())
	}
	s.want("output", out, "stdout: dark red\nstdout: a \"b\" $c\nstdout: d\nstdout: "+who+" dir=/\n")
	if os.Getenv("HOME") != "" && strings.Contains(out, os.Getenv("HOME")+"/go") {
		s.Error("the agent's own environment leaked")
	}
}

func secretArguments(s *suite) {
	const value = "a \"b\" $c"
	t := s.task("out="+value, "env=PASSWORD")
	t.Spec.Env, t.SecretEnv = map[string]string{"PASSWORD": "other"}, []string{"PASSWORD"}
	t.Secrets = task.Secrets{"pw": value}
	_, out := s.run(t)
	s.want("output", out, "stdout: "+value+"\nstdout: other\n")
}

func graceful(s *suite) {
	t := s.task("wait")
	o := s.start(t)
	if o.Phase != task.Running || o.Address == "" || o.RuntimeID == "" || o.StartedAt.IsZero() {
		s.Errorf("started %+v", o)
	}
	s.ready(t.ID, "ready")
	s.check(s.rt.Stop(s.Context(), t))
	o = s.wait(t.ID)
	if o.Phase != task.Exited || o.ExitCode != 7 {
		s.Errorf("stopped %+v", o)
	}
	s.want("output", s.output(t.ID, -1), "stdout: ready\nstdout: bye terminated\n")
	usr := s.task("wait")
	usr.Spec.StopSignal = "SIGUSR1"
	s.start(usr)
	s.ready(usr.ID, "ready")
	s.check(s.rt.Stop(s.Context(), usr))
	s.want("output", s.output(usr.ID, 1), "stdout: bye user defined signal 1\n")
	s.check(s.rt.Stop(s.Context(), usr)) // again
}

func kills(s *suite) {
	t := s.task("deaf", "out=deaf", "wait")
	t.Spec.StopGrace = durationpb.New(time.Second)
	s.start(t)
	s.ready(t.ID, "deaf")
	limit := time.Minute
	if s.f.Image != "" {
		limit = 8 * time.Second // Docker waits 10 s unless it is told the task's grace
	}
	start := time.Now()
	s.check(s.rt.Stop(s.Context(), t))
	if took := time.Since(start); took < 900*time.Millisecond || took > limit {
		s.Errorf("stop took %v", took)
	}
	o := s.wait(t.ID)
	why := task.ExplainKill(t.Spec, start, o)
	if o.ExitCode != 137 || !strings.HasPrefix(why, "killed after 1s because it ignored SIGTERM") {
		s.Errorf("stopped %+v: %q", o, why)
	}
}

// exitsLikeAKill stops a program that responds to its signal with the exit code of a kill.
func exitsLikeAKill(s *suite) {
	t := s.task("term", "exit=137")
	t.Spec.StopGrace = durationpb.New(time.Minute)
	s.start(t)
	s.ready(t.ID, "ready")
	start := time.Now()
	s.check(s.rt.Stop(s.Context(), t))
	o := s.wait(t.ID)
	if why := task.ExplainKill(t.Spec, start, o); o.ExitCode != 137 || why != "" {
		s.Errorf("stopped %+v: %q", o, why)
	}
}

// daemons stops a task with a grandchild in another session that ignores SIGTERM. The
// grandchild is found by mark, a unique word in its arguments.
func daemons(s *suite) {
	mark := "/tmp/orch-suite-" + filepath.Base(s.TempDir()) + "-" + s.f.Cluster
	defer os.Remove(mark)
	t := s.task("daemon="+mark, "wait")
	s.f.tmp(t)
	s.start(t)
	s.ready(t.ID, "ready")
	s.check(s.rt.Stop(s.Context(), t))
	for _, left := range mentioning(mark) {
		s.Errorf("left: %s", left)
	}
}

// mentioning returns the live processes that have mark in their arguments.
func mentioning(mark string) (all []string) {
	cmdlines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range cmdlines {
		if text, _ := os.ReadFile(path); strings.Contains(string(text), mark) {
			all = append(all, fmt.Sprintf("%s %q", path, text))
		}
	}
	return all
}

// execTree cancels a command that waits for a child, as a shell does, and that has an
// orphan in another session.
func execTree(s *suite) {
	mark := "/tmp/orch-suite-" + filepath.Base(s.TempDir()) + "-" + s.f.Cluster
	defer os.Remove(mark)
	t := s.task("wait")
	s.f.tmp(t)
	s.start(t)
	s.ready(t.ID, "ready")
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	var out string
	ended := make(chan error, 1)
	go func() {
		var err error
		_, out, err = s.exec(ctx, t.ID, "out=so far", "daemon="+mark, "run="+mark)
		ended <- err
	}()
	s.until("the command, its child and its daemon run", func() bool { return len(mentioning(mark)) == 3 })
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) || out != "so far\n" {
		s.Errorf("the command ended with %q, %v", out, err)
	}
	for _, left := range mentioning(mark) {
		s.Errorf("left: %s", left)
	}
	if o, err := s.rt.Inspect(s.Context(), t.ID); err != nil || o.Phase != task.Running {
		s.Errorf("the task itself: %+v, %v", o, err)
	}
}

// tmp adds a /tmp to containers, as their image has none.
func (f Fixture) tmp(t *task.Task) {
	if f.Image != "" {
		t.Spec.Mounts = append(t.Spec.Mounts, &api.Mount{Type: api.MountTmpfs, Target: "/tmp"})
	}
}

func twice(s *suite) {
	t := s.task("wait")
	a := s.start(t)
	b := s.start(t)
	if a.RuntimeID != b.RuntimeID || !a.StartedAt.Equal(b.StartedAt) {
		s.Errorf("started again: %+v, then %+v", a, b)
	}
	s.check(s.rt.Remove(s.Context(), t.ID))
	s.check(s.rt.Remove(s.Context(), t.ID))
	s.check(s.rt.Stop(s.Context(), t))
	ended := s.task("exit=0")
	first, _ := s.run(ended)
	if o := s.start(ended); o.Phase != task.Exited || !o.EndedAt.Equal(first.EndedAt) {
		s.Errorf("an ended task was started again: %+v", o)
	}
}

func adopts(s *suite) {
	t := s.task("wait")
	a := s.start(t)
	other := s.f.New(s.T)
	list, err := other.List(s.Context())
	s.check(err)
	found := false
	for _, o := range list {
		isSameTask := o.TaskID == t.ID && o.RuntimeID == a.RuntimeID && o.Version == "v1"
		if isSameTask && o.Phase == task.Running {
			found = true
		}
	}
	if !found {
		s.Fatalf("not in %+v", list)
	}
	if b, err := other.Start(s.Context(), t); err != nil || b.RuntimeID != a.RuntimeID {
		s.Errorf("adopted %+v, %v", b, err)
	}
	s.ready(t.ID, "ready")
	s.check(other.Stop(s.Context(), t))
	if o := s.wait(t.ID); o.ExitCode != 7 {
		s.Errorf("stopped %+v", o)
	}
}

func execs(s *suite) {
	t := s.task("wait")
	t.Spec.Env, t.SecretEnv = map[string]string{"COLOUR": "red"}, []string{"COLOUR"}
	s.start(t)
	code, out, err := s.exec(s.Context(), t.ID, "env=COLOUR", "err=x", "exit=5")
	// The order is only defined within each stream.
	hasBothLines := out == "red\nx\n" || out == "x\nred\n"
	if code != 5 || !hasBothLines || err != nil {
		s.Errorf("exec: %d, %q, %v", code, out, err)
	}
	_, out, err = s.exec(s.Context(), t.ID, "count=10000")
	if len(out) != task.MaxOutput || !strings.HasSuffix(out, "9999\n") || err != nil {
		s.Errorf("exec kept %d bytes, to the end %q, %v", len(out), out[max(0, len(out)-20):], err)
	}
	if code, out, err = s.exec(s.Context(), s.made[0]+"0", "exit=0"); err == nil {
		s.Errorf("exec in a task that isn't there: %d, %q", code, out)
	}
	s.check(s.rt.Stop(s.Context(), t))
	if _, _, err = s.exec(s.Context(), t.ID, "exit=0"); err == nil {
		s.Error("exec in an ended task")
	}
}

func logs(s *suite) {
	t := s.task("count=2000", "out="+strings.Repeat("x", 40_000), "wait")
	s.start(t)
	s.ready(t.ID, "ready")
	s.want("tail", s.output(t.ID, 1), "stdout: ready\n")
	if lines := strings.Count(s.output(t.ID, -1), "\n"); lines != 2002 {
		s.Errorf("%d lines", lines)
	}
	s.want("tail 0", s.output(t.ID, 0), "")
	ended := make(chan error, 1)
	var last string
	go func() {
		ended <- s.rt.Logs(context.Background(), t.ID, task.LogOptions{Follow: true, Tail: 1}, func(l task.Line) error {
			last = string(l.Text)
			return nil
		})
	}()
	s.check(s.rt.Stop(s.Context(), t))
	select {
	case err := <-ended:
		s.check(err)
		s.want("last line", last, "bye terminated")
	case <-time.After(time.Minute):
		s.Error("following never ended")
	}
	var pieces []int
	s.check(s.rt.Logs(s.Context(), t.ID, task.LogOptions{Tail: -1, MaxLine: 20_000}, func(l task.Line) error {
		if strings.HasPrefix(string(l.Text), "x") {
			pieces = append(pieces, len(l.Text))
		}
		return nil
	}))
	if len(pieces) != 2 || pieces[0]+pieces[1] != 40_000 {
		s.Errorf("the long line is split into %v", pieces)
	}
	s.check(s.rt.Logs(s.Context(), "suite/none.1#1", task.LogOptions{Follow: true}, nil))
}

func files(s *suite) {
	s.needRoot()
	const tmpfs = "fs=1021994"
	t := s.task(
		"stat=/run/secrets/key", "cat=/run/secrets/key",
		"stat=/etc/suite-app/app.conf", "cat=/etc/suite-app/app.conf", "cat=/plain",
	)
	t.Files = []*api.TaskFile{
		{Name: "key", Path: "/run/secrets/key", Mode: 0o400, Content: []byte("s3cret"), Secret: true},
		{Name: "app.conf", Path: "/etc/suite-app/app.conf", Mode: 0o444, Content: []byte("a = 1")},
		{Name: "plain", Path: "/plain", Content: []byte("p")},
	}
	_, out := s.run(t)
	out = regexp.MustCompile(`mode=444 uid=\d+`).ReplaceAllString(out, "mode=444") // its owner doesn't matter
	s.want("output", out, "stdout: mode=400 uid=0 "+tmpfs+"\nstdout: s3cret\n"+
		"stdout: mode=444 "+tmpfs+"\nstdout: a = 1\nstdout: p\n")
	for _, path := range []string{"/etc/suite-app", "/plain"} {
		if _, err := os.Stat(path); err == nil {
			s.Errorf("%s is left on the host", path)
		}
	}
}

// writableFile changes a config as a user who isn't root. The next task has the declared content again.
func writableFile(s *suite) {
	s.needRoot()
	for range 2 {
		t := s.task("cat=/app.conf", "write=/app.conf", "cat=/app.conf")
		t.Spec.User, t.Spec.Workdir = "1234:1235", "/"
		t.Job = true // the tasks of a replica may share the file
		t.Files = []*api.TaskFile{{Name: "app.conf", Mode: 0o644, Content: []byte("declared"), Writable: true}}
		_, out := s.run(t)
		s.want("output", out, "stdout: declared\nstdout: kept\n")
	}
}

func volumes(s *suite) {
	s.needRoot()
	with := func(t *task.Task) *task.Task {
		t.Volumes = []*api.VolumeSpec{{Name: "data", OnRemove: api.OnRemoveDelete}}
		t.Spec.Mounts = []*api.Mount{
			{Type: api.MountVolume, Source: "data", Target: "/suite-data"},
			{Type: api.MountTmpfs, Target: "/suite-scratch", Size: 1 << 20},
		}
		return t
	}
	if o, out := s.run(with(s.task("write=/suite-data/x", "write=/suite-scratch/x"))); o.ExitCode != 0 {
		s.Fatalf("%+v %s", o, out)
	}
	_, out := s.run(with(s.task("cat=/suite-data/x", "cat=/suite-scratch/x")))
	for _, line := range []string{"stdout: kept\n", "stderr: open /suite-scratch/x: no such file or directory\n"} {
		if !strings.Contains(out, line) { // the order is only defined within each stream
			s.Errorf("output %q lacks %q", out, line)
		}
	}
}

// ownedVolume writes to a volume as its declared owner, also in a container that is read-only otherwise.
func ownedVolume(s *suite) {
	s.needRoot()
	with := func(t *task.Task) *task.Task {
		t.Volumes = []*api.VolumeSpec{{Name: "owned", OnRemove: api.OnRemoveDelete, Owner: "1234:1235"}}
		t.Spec.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "owned", Target: "/suite-owned"}}
		t.Spec.ReadOnly = s.f.Image != ""
		return t
	}
	_, out := s.run(with(s.task("stat=/suite-owned")))
	if !strings.HasPrefix(out, "stdout: mode=755 uid=1234 ") {
		s.Errorf("the volume has %q", out)
	}
	t := with(s.task("write=/suite-owned/x", "cat=/suite-owned/x"))
	t.Spec.User, t.Spec.Workdir = "1234:1235", "/"
	_, out = s.run(t)
	s.want("output", out, "stdout: kept\n")
}

// newVolume writes to a volume without a declared owner as a user other than root. A volume with files keeps its owner.
func newVolume(s *suite) {
	s.needRoot()
	as := func(user, volume string, t *task.Task) *task.Task {
		t.Volumes = []*api.VolumeSpec{{Name: volume, OnRemove: api.OnRemoveDelete}}
		t.Spec.Mounts = []*api.Mount{{Type: api.MountVolume, Source: volume, Target: "/suite-new"}}
		t.Spec.User, t.Spec.Workdir = user, "/"
		return t
	}
	_, out := s.run(as("1234:1235", "new", s.task("write=/suite-new/x", "cat=/suite-new/x")))
	s.want("output", out, "stdout: kept\n")

	_, out = s.run(as("", "of-root", s.task("write=/suite-new/x", "cat=/suite-new/x")))
	s.want("output", out, "stdout: kept\n")
	_, out = s.run(as("1234:1235", "of-root", s.task("stat=/suite-new")))
	if !strings.HasPrefix(out, "stdout: mode=755 uid=0 ") {
		s.Errorf("the volume with files has %q", out)
	}
}

func users(s *suite) {
	s.needRoot()
	t := s.task("who", "cat=/run/secrets/key", "cat=/app.conf")
	t.Spec.User, t.Spec.Workdir = "1234:1235", "/"
	t.Files = []*api.TaskFile{
		{Name: "key", Path: "/run/secrets/key", Mode: 0o400, Content: []byte("mine"), Secret: true},
		{Name: "app.conf", Path: "/app.conf", Mode: 0o444, Content: []byte("ours")},
	}
	_, out := s.run(t)
	s.want("output", out, "stdout: uid=1234 gid=1235 dir=/\nstdout: mine\nstdout: ours\n")
}

func memory(s *suite) {
	s.needRoot()
	t := s.task("alloc=200", "exit=0")
	t.Spec.Resources = &api.Resources{MemoryLimit: 64 << 20}
	o, _ := s.run(t)
	if o.ExitCode != 137 || o.Error != "killed: out of memory (limit 64 MiB)" {
		s.Errorf("observed %+v", o)
	}
}

func waits(s *suite) {
	t := s.task("wait")
	s.start(t)
	ctx, cancel := context.WithTimeout(s.Context(), 100*time.Millisecond)
	defer cancel()
	if o, err := s.rt.Wait(ctx, t.ID); !errors.Is(err, context.DeadlineExceeded) {
		s.Errorf("%+v, %v", o, err)
	}
	if o, err := s.rt.Wait(s.Context(), "suite/none.1#1"); err != nil || o.Phase != task.Absent {
		s.Errorf("%+v, %v", o, err)
	}
}

func badCommand(s *suite) {
	t := s.task()
	t.Spec.Entrypoint = []string{"no-such-program"}
	s.check(s.rt.Prepare(s.Context(), t, nil))
	if _, err := s.rt.Start(s.Context(), t); err == nil || !strings.Contains(err.Error(), "no-such-program") {
		s.Errorf("error is %v", err)
	}
	if o, err := s.rt.Inspect(s.Context(), t.ID); err != nil || o.Phase == task.Running {
		s.Errorf("%+v, %v", o, err)
	}
}

// sharedNetwork runs a task and its sidecar, which reaches the task's program at 127.0.0.1.
func sharedNetwork(s *suite) {
	start := func(id string, t *task.Task) task.Observed {
		s.made[len(s.made)-1], t.ID = id, id
		t.Network = task.NetworkOf(t.ID, t.Spec)
		return s.start(t)
	}
	main := s.task("listen=127.0.0.1:47411", "wait")
	main.Spec.Sidecars = []*api.Sidecar{{Name: "side"}}
	if h := task.Holder(main.Spec); h != nil {
		holder := s.task()
		holder.Spec = h.Task
		start(task.SidecarID(main.ID, h.Name, 1), holder)
		main.Network = task.NetworkOf(main.ID, main.Spec)
	}
	o := s.start(main)
	s.ready(main.ID, "ready")
	side := s.task("dial=127.0.0.1:47411", "wait")
	beside := start(task.SidecarID(main.ID, "side", 1), side)
	s.ready(side.ID, "ready")
	if o.Address == "" || o.Address != beside.Address {
		s.Errorf("the task is at %q, its sidecar at %q", o.Address, beside.Address)
	}
}
