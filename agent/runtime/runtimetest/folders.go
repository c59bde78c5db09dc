package runtimetest

import (
	"regexp"
	"strings"

	"orch/agent/task"
	"orch/engine/api"
)

// withoutFileSystems returns output without the types of file systems that the step stat prints.
func withoutFileSystems(out string) string {
	return regexp.MustCompile(` fs=\w+`).ReplaceAllString(out, "")
}

func wholeFolder(s *suite) {
	s.needRoot()
	const at = "/suite-conf"
	with := func(steps ...string) *task.Task {
		t := s.task(steps...)
		t.Spec.User, t.Spec.Workdir = "1234:1235", "/"
		t.Spec.Mounts = []*api.Mount{{Type: api.MountTmpfs, Target: at + "/deep/cache", Uid: 1234}}
		t.Files = []*api.TaskFile{
			{Name: "c/sub/key", Path: at + "/sub/key", Folder: at, Mode: 0o600, Content: []byte("k")},
			{Name: "c/link", Path: at + "/link", Folder: at, IsLink: true, Content: []byte("sub/key")},
			{Name: "c/empty", Path: at + "/empty", Folder: at, IsFolder: true},
			{Name: "nested", Path: at + "/nested", Content: []byte("n"), Secret: true},
		}
		return t
	}
	_, out := s.run(with("stat="+at+"/sub/key", "cat="+at+"/link", "cat="+at+"/nested", "write="+at+"/deep/cache/x"))
	s.want("output", withoutFileSystems(out), "stdout: mode=600 uid=1234\nstdout: k\nstdout: n\n")
	t := with("write=" + at + "/empty/x")
	t.Spec.User = ""
	_, out = s.run(t)
	s.want("output", out, "stderr: open "+at+"/empty/x: read-only file system\n")
}

func volumeWithFiles(s *suite) {
	s.needRoot()
	with := func(name, content string, steps ...string) *task.Task {
		t := s.with(name, 0, task.Claim{}, steps...)
		t.Spec.User, t.Spec.Workdir = "1234:1235", "/"
		t.Volumes[0].Files = []*api.FileRef{
			{Path: "sub/a", Mode: 0o600, Content: []byte(content)},
			{Path: "link", IsLink: true, Content: []byte("sub/a")},
		}
		return t
	}
	_, out := s.run(with("filled", "first", "stat=/suite-data/sub/a", "cat=/suite-data/link",
		"write=/suite-data/link", "write=/suite-data/new", "write=/suite-data/sub/new"))
	s.want("output", withoutFileSystems(out), "stdout: mode=600 uid=1234\nstdout: first\n")
	_, out = s.run(with("filled", "second", "cat=/suite-data/sub/a"))
	s.want("output after an update", out, "stdout: kept\n")

	moved := task.Volume{ID: "suite/moved", OnRemove: api.OnRemoveDelete}
	s.check(s.keeper().CreateVolume(s.Context(), moved))
	_, out = s.run(with("moved", "first", "cat=/suite-data/link"))
	if !strings.Contains(out, "no such file") {
		s.Errorf("a volume that existed got the files: %s", out)
	}
}

func tmpfsOptions(s *suite) {
	s.needRoot()
	t := s.task("stat=/suite-run", "cat=/proc/mounts")
	t.Spec.Mounts = []*api.Mount{
		{Type: api.MountTmpfs, Target: "/suite-run", Mode: 0o770, Uid: 70, Gid: 71, Flags: []string{"exec", "suid"}},
	}
	_, out := s.run(t)
	if !strings.HasPrefix(out, "stdout: mode=770 uid=70 ") ||
		!regexp.MustCompile(`/suite-run tmpfs rw,(seclabel,)?nodev,relatime,.*gid=71`).MatchString(out) {
		s.Errorf("the task sees %s", out)
	}
}
