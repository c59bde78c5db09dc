package taskfiles_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"orch/agent/runtime/taskfiles"
	"orch/engine/api"
	"orch/internal/testneed"
)

const id = "tick/influxdb.1#3"

// open returns a Dir in a new folder on tmpfs.
func open(t *testing.T) (d *taskfiles.Dir, root string) {
	t.Helper()
	root, err := os.MkdirTemp("/dev/shm", "orch-test-")
	testneed.That(t, "a tmpfs at /dev/shm", err)
	t.Cleanup(func() { os.RemoveAll(root) })
	if d, err = taskfiles.Open(root, ""); err != nil {
		t.Fatal(err)
	}
	return d, root
}

// write writes files for the task id as the current user.
func write(t *testing.T, d *taskfiles.Dir, files ...*api.TaskFile) []string {
	t.Helper()
	paths, err := d.Write(id, os.Geteuid(), os.Getegid(), files)
	if err != nil {
		t.Fatal(err)
	}
	if len(paths) != len(files) {
		t.Fatalf("%d paths for %d files", len(paths), len(files))
	}
	return paths
}

func stat(t *testing.T, path string) fs.FileInfo {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info
}

func TestWrite(t *testing.T) {
	d, _ := open(t)
	files := []*api.TaskFile{
		{Name: "key", Content: []byte("s3cret"), Secret: true},
		{Name: "app.conf", Content: []byte("a = 1")},
		{Name: "shared", Content: []byte("x"), Secret: true, Mode: 0o440},
		{Name: "run.sh", Mode: 0o755},
	}
	paths := write(t, d, files...)
	for i, mode := range []fs.FileMode{0o400, 0o444, 0o440, 0o755} {
		if got := stat(t, paths[i]).Mode(); got != mode {
			t.Errorf("%s has mode %o, want %o", files[i].Name, got, mode)
		}
		if got, err := os.ReadFile(paths[i]); err != nil || string(got) != string(files[i].Content) {
			t.Errorf("%s contains %q, %v", files[i].Name, got, err)
		}
	}
	if mode := stat(t, filepath.Dir(paths[0])).Mode().Perm(); mode != 0o700 {
		t.Errorf("the task's folder has mode %o, want 700", mode)
	}
	if paths, err := d.Write("tick/none.1#1", 0, 0, nil); err != nil || paths != nil {
		t.Errorf("a task without files: %q, %v", paths, err)
	}
}

// A container may have the files of a task mounted, so a second Write must not replace them.
func TestWriteKeepsFiles(t *testing.T) {
	d, _ := open(t)
	first := write(t, d, &api.TaskFile{Name: "key", Content: []byte("one")})
	before := stat(t, first[0])
	second := write(t, d, &api.TaskFile{Name: "key", Content: []byte("two")})
	if first[0] != second[0] || !os.SameFile(before, stat(t, second[0])) {
		t.Errorf("%s was replaced by %s", first[0], second[0])
	}
}

func TestRemove(t *testing.T) {
	d, root := open(t)
	write(t, d, &api.TaskFile{Name: "key", Secret: true})
	// An agent that is killed during Write leaves a folder like this one.
	if err := os.Mkdir(filepath.Join(root, taskfiles.FolderName(id)+".new"), 0o700); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time, there is nothing to remove
		if err := d.Remove(id); err != nil {
			t.Error(err)
		}
	}
	if left, err := os.ReadDir(root); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

func TestOwner(t *testing.T) {
	testneed.Root(t)
	d, _ := open(t)
	paths, err := d.Write(id, 1234, 1235, []*api.TaskFile{{Name: "key", Secret: true}})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{paths[0], filepath.Dir(paths[0])} {
		if s := stat(t, path).Sys().(*syscall.Stat_t); s.Uid != 1234 || s.Gid != 1235 {
			t.Errorf("%s belongs to %d:%d, want 1234:1235", path, s.Uid, s.Gid)
		}
	}
}

func TestOpenRefusesTheFolderOfAnotherUser(t *testing.T) {
	testneed.Root(t)
	_, root := open(t)
	if err := os.Chown(root, 1234, 1234); err != nil {
		t.Fatal(err)
	}
	if _, err := taskfiles.Open(root, ""); err == nil || !strings.Contains(err.Error(), "belongs to another user") {
		t.Errorf("got %v", err)
	}
}

func TestOpenRefusesADisk(t *testing.T) {
	// Like a disk, /proc is not a tmpfs. Unlike a temporary folder, it is so on every host.
	if _, err := taskfiles.Open("/proc", ""); err == nil || !strings.Contains(err.Error(), "not on tmpfs") {
		t.Errorf("got %v", err)
	}
}

func TestFolderName(t *testing.T) {
	names := map[string]string{}
	for _, id := range []string{"a/b.1#2", "a-b.1#2", "a/b.1-2", "a/b.1#3"} {
		name := taskfiles.FolderName(id)
		if other, is := names[name]; is || filepath.Base(name) != name {
			t.Errorf("%q has the name %q, like %q", id, name, other)
		}
		names[name] = id
	}
}

func TestPath(t *testing.T) {
	for want, f := range map[string]*api.TaskFile{
		"/run/secrets/key": {Name: "key", Secret: true},
		"/app.conf":        {Name: "app.conf"},
		"/etc/app.conf":    {Name: "app.conf", Path: "/etc/app.conf"},
	} {
		if got := taskfiles.Path(f); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
