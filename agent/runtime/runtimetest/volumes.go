package runtimetest

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/agent/task"
	"orch/agent/volume"
	"orch/engine/api"
	"orch/internal/testneed"
)

// The cases for volume.Runtime, and for the claims of tasks.

func (s *suite) keeper() volume.Runtime { return s.rt.(volume.Runtime) }

// with returns a task that has a generation of a volume at /suite-data.
func (s *suite) with(name string, generation uint64, claim task.Claim, steps ...string) *task.Task {
	t := s.task(steps...)
	t.Volumes = []*api.VolumeSpec{{Name: name, OnRemove: api.OnRemoveDelete}}
	t.Spec.Mounts = []*api.Mount{{Type: api.MountVolume, Source: name, Target: "/suite-data"}}
	t.Generations, t.Claims = map[string]uint64{t.VolumeID(name): generation}, map[string]task.Claim{name: claim}
	return t
}

// held returns the generations of a volume, sorted.
func (s *suite) held(name string) []task.Volume {
	s.Helper()
	all, err := s.keeper().Volumes(context.Background())
	s.check(err)
	all = slices.DeleteFunc(all, func(v task.Volume) bool { return v.ID != "suite/"+name })
	slices.SortFunc(all, func(a, b task.Volume) int { return int(a.Generation) - int(b.Generation) })
	return all
}

func removeVolume(s *suite) {
	s.needRoot()
	t := s.with("kept", 0, task.Claim{}, "write=/suite-data/x", "wait")
	s.start(t)
	v := s.held("kept")[0]
	if err := s.keeper().RemoveVolume(s.Context(), v); err == nil || len(s.held("kept")) != 1 {
		s.Fatalf("the volume of a running task was removed: %v", err)
	}
	s.check(s.rt.Stop(s.Context(), t)) // the ended task is kept for its log
	s.check(s.keeper().RemoveVolume(s.Context(), v))
	if left := s.held("kept"); len(left) > 0 {
		s.Errorf("left: %+v", left)
	}
	s.check(s.keeper().RemoveVolume(s.Context(), v))
}

func generations(s *suite) {
	s.needRoot()
	s.run(s.with("twice", 0, task.Claim{}, "write=/suite-data/x"))
	if _, out := s.run(s.with("twice", 2, task.Claim{}, "cat=/suite-data/x")); strings.Contains(out, "kept") {
		s.Errorf("generation 2 has the file of generation 0: %s", out)
	}
	all := s.held("twice")
	if len(all) != 2 || all[0].Generation != 0 || all[1].Generation != 2 || all[1].OnRemove != api.OnRemoveDelete {
		s.Fatalf("volumes: %+v", all)
	}
	s.check(s.keeper().RemoveVolume(s.Context(), all[1]))
	_, out := s.run(s.with("twice", 0, task.Claim{Exists: true}, "cat=/suite-data/x"))
	s.want("output", out, "stdout: kept\n")
}

func goneVolume(s *suite) {
	s.needRoot()
	s.check(s.rt.Prepare(s.Context(), s.with("gone", 0, task.Claim{}), nil))
	held := s.with("gone", 0, task.Claim{Exists: true}, "exit=0")
	s.check(s.rt.Prepare(s.Context(), held, nil))
	s.check(s.keeper().RemoveVolume(s.Context(), s.held("gone")[0]))
	if _, err := s.rt.Start(s.Context(), held); task.AsBlocked(err) == "" {
		s.Errorf("the start of a prepared task: %v", err)
	}
	if err := s.rt.Prepare(s.Context(), s.with("gone", 0, task.Claim{Exists: true}), nil); task.AsBlocked(err) == "" {
		s.Errorf("the preparation of another task: %v", err)
	}
	if made := s.held("gone"); len(made) > 0 {
		s.Errorf("created: %+v", made)
	}
}

func incomingVolume(s *suite) {
	s.needRoot()
	t := s.with("moved", 1, task.Claim{Incoming: true}, "cat=/suite-data/x")
	s.check(s.rt.Prepare(s.Context(), t, nil))
	if made := s.held("moved"); len(made) > 0 {
		s.Fatalf("created: %+v", made)
	}
	for range 2 {
		v := task.Volume{ID: "suite/moved", Generation: 1, OnRemove: api.OnRemoveDelete}
		s.check(s.keeper().CreateVolume(s.Context(), v))
	}
	v, want := s.held("moved")[0], ""
	if os.Geteuid() == 0 && v.Opaque == "" { // others may not write to the folders of Docker
		s.check(os.WriteFile(filepath.Join(v.Folder, "x"), []byte("copied"), 0o644))
		want = "stdout: copied\n"
	}
	t.Claims["moved"] = task.Claim{Exists: true}
	_, err := s.rt.Start(s.Context(), t)
	s.check(err)
	s.wait(t.ID)
	if want != "" {
		s.want("output", s.output(t.ID, -1), want)
	}
}

func goneFolder(s *suite) {
	s.needRoot()
	folder := filepath.Join(s.TempDir(), "data")
	s.check(os.Mkdir(folder, 0o755))
	t := s.task("exit=0")
	t.Spec.Mounts = []*api.Mount{{Type: api.MountBind, Source: folder, Target: "/suite-data"}}
	s.check(s.rt.Prepare(s.Context(), t, nil))
	s.check(os.Remove(folder))
	if _, err := s.rt.Start(s.Context(), t); err == nil {
		s.Error("the task has started")
	}
	if _, err := os.Stat(folder); err == nil {
		s.Error("the folder was created")
	}
}

func createdFolder(s *suite) {
	testneed.Root(s)
	folder := filepath.Join(s.TempDir(), "new", "data")
	t := s.task("write=/suite-data/x")
	t.Spec.Mounts = []*api.Mount{{Type: api.MountBind, Source: folder, Target: "/suite-data", Create: true}}
	s.run(t)
	_, err := os.Stat(filepath.Join(folder, "x"))
	s.check(err)
	t = s.task("write=/suite-data/y")
	t.Spec.Mounts = []*api.Mount{
		{Type: api.MountBind, Source: folder, Target: "/suite-data", Create: true, ReadOnly: true},
	}
	s.run(t)
	if _, err := os.Stat(filepath.Join(folder, "y")); err == nil {
		s.Error("a task has written to a read-only folder")
	}
}

func prunedVolume(s *suite) {
	s.check(s.keeper().CreateVolume(s.Context(), task.Volume{ID: "suite/pruned", OnRemove: api.OnRemoveDelete}))
	s.check(s.rt.Prune(s.Context(), nil, false))
	s.check(s.rt.Prune(s.Context(), map[string]bool{"suite": true}, true))
	if len(s.held("pruned")) != 1 {
		s.Fatal("the volume was deleted")
	}
	s.check(s.rt.Prune(s.Context(), nil, true))
	if left := s.held("pruned"); len(left) > 0 {
		s.Errorf("left: %+v", left)
	}
}
