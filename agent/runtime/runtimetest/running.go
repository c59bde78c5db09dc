package runtimetest

import (
	"context"
	"io"
	"strings"

	"orch/agent/task"
	"orch/engine/api"
)

func reloads(s *suite) {
	s.needRoot()
	files := func(text string) []*api.TaskFile {
		return []*api.TaskFile{
			{Name: "fixed", Path: "/fixed", Content: []byte(text)},
			{Name: "key", Path: "/run/secrets/key", Content: []byte(text), Secret: true, OnChange: "SIGHUP"},
		}
	}
	t := s.task("hup", "cat=/fixed", "cat=/run/secrets/key", "stat=/run/secrets/key")
	t.Files = files("the first")
	s.start(t)
	s.ready(t.ID, "ready")
	s.check(s.rt.Rewrite(t.ID, files("next")))
	s.check(s.rt.Signal(s.Context(), t.ID, "SIGHUP"))
	s.wait(t.ID)
	s.want("output", s.output(t.ID, 3), "stdout: the first\nstdout: next\nstdout: mode=400 uid=0 fs=1021994\n")
}

// reloadsOfUser reloads files with private and public modes in a task that isn't root, after a restart of the agent.
func reloadsOfUser(s *suite) {
	s.needRoot()
	files := func(text string) []*api.TaskFile {
		return []*api.TaskFile{
			{Name: "own", Path: "/own", Mode: 0o400, Content: []byte(text), Secret: true, OnChange: "SIGHUP"},
			{Name: "public", Path: "/public", Mode: 0o444, Content: []byte(text), OnChange: "SIGHUP"},
		}
	}
	t := s.task("hup", "cat=/own", "cat=/public", "stat=/own")
	t.Spec.User = "1234:1235"
	t.Spec.Workdir = "/"
	t.Files = files("the first")
	s.start(t)
	s.ready(t.ID, "ready")
	s.rt = s.f.New(s.T)
	s.start(t)
	s.check(s.rt.Rewrite(t.ID, files("next")))
	s.check(s.rt.Signal(s.Context(), t.ID, "SIGHUP"))
	s.wait(t.ID)
	s.want("output", s.output(t.ID, 3), "stdout: next\nstdout: next\nstdout: mode=400 uid=1234 fs=1021994\n")
}

// A program's input outlasts those who attach to it, and they see only new output.
func attaches(s *suite) {
	t := s.task("out=earlier", "copy")
	t.Spec.Stdin = true
	s.start(t)
	s.ready(t.ID, "earlier")
	for _, line := range []string{"one\n", "two\n"} {
		ctx, detach := context.WithCancel(s.Context())
		out, ended := &screen{}, make(chan error, 1)
		c := &task.Command{Stdin: io.NopCloser(strings.NewReader(line)), Stdout: out, Stderr: out}
		go func() { ended <- s.rt.Attach(ctx, t.ID, c) }()
		s.until("the echo of "+line, func() bool { return out.shows(line) })
		detach()
		<-ended
		if out.shows("earlier") {
			s.Error("it shows earlier output")
		}
	}
}
