package task_test

import (
	"strings"
	"testing"

	"orch/agent/task"
	"orch/engine/api"
)

// TestUnwritable has messages of services that can't write to their new volume.
func TestUnwritable(t *testing.T) {
	for _, c := range []struct {
		user, line string
		change     func(*api.VolumeSpec, *api.Mount)
		want       string
	}{
		{"70:71", "mkdir: can't create directory '/data/pg': Permission denied", nil, `owner = "70:71"`},
		{"70", "PermissionError: [Errno 13] Permission denied: '/data/x'", nil, `owner = "70:0"`},
		{"postgres", `initdb: cannot change permissions of "/data": Operation not permitted`, nil, `owner = "UID:GID"`},
		{"", "Error: EACCES: permission denied, open '/data/x'", nil, `owner = "UID:GID"`},
		{"999", "Can't open or create append-only dir appendonlydir: Permission denied", nil, `owner = "999:0"`},
		{"", "cannot bind: permission denied", nil, ""},
		{"70", "open /etc/shadow: permission denied", nil, ""},
		{"70", "open /data/x: no such file or directory", nil, ""},
		{"0", "open /data/x: permission denied", nil, ""},
		{"root:adm", "open /data/x: permission denied", nil, ""},
		{"70", "open /data/x: permission denied", func(v *api.VolumeSpec, _ *api.Mount) { v.Owner = "70" }, ""},
		{"70", "open /data/x: permission denied", func(v *api.VolumeSpec, _ *api.Mount) { v.External = true }, ""},
		{"70", "open /data/x: permission denied", func(_ *api.VolumeSpec, m *api.Mount) { m.ReadOnly = true }, ""},
	} {
		v, m := &api.VolumeSpec{Name: "db"}, &api.Mount{Type: "volume", Source: "db", Target: "/data"}
		if c.change != nil {
			c.change(v, m)
		}
		failed := &task.Task{Spec: &api.TaskSpec{User: c.user, Mounts: []*api.Mount{m}}, Volumes: []*api.VolumeSpec{v}}
		got := failed.Unwritable([]task.Line{{Text: []byte("starting")}, {Text: []byte(c.line)}, {Text: []byte("bye")}})
		if (got == "") != (c.want == "") || !strings.HasSuffix(got, c.want) {
			t.Errorf("user %q, %q: %q, want %q", c.user, c.line, got, c.want)
		}
	}
}

// postgres() has no argument for the owner of its volume.
func TestUnwritableVolumeOfTheLibrary(t *testing.T) {
	m := &api.Mount{Type: "volume", Source: "db", Target: "/var/lib/postgresql"}
	failed := &task.Task{
		Spec:    &api.TaskSpec{User: "postgres", Mounts: []*api.Mount{m}},
		Volumes: []*api.VolumeSpec{{Name: "db"}},
		Files:   []*api.TaskFile{{Path: "/opt/orch/single.sh"}},
	}
	got := failed.Unwritable([]task.Line{{Text: []byte("chmod: /var/lib/postgresql/pgdata: Operation not permitted")}})
	if !strings.Contains(got, "use an image in which postgres has the same id") {
		t.Errorf("the advice is %q", got)
	}
}
