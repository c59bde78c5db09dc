package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"orch/agent/task"
	"orch/engine/api"
)

// recorded returns a Reader of the files in an archive, and their folder.
func recorded(t *testing.T, archive string) (*Reader, string) {
	t.Helper()
	files, err := txtar.ParseFile(filepath.Join("testdata", archive))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, f := range files.Files {
		path := filepath.Join(dir, f.Name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, f.Data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	r, err := open(filepath.Join(dir, "proc"), filepath.Join(dir, "cgroup"), filepath.Join(dir, "block"))
	if err != nil {
		t.Fatal(err)
	}
	return r, dir
}

const (
	container = "9ef6e279e06365f8d607675bc178944c177eb8be2626665f64098c2e22833736"
	web       = "shop/web.1#1"
)

// text returns what a task uses, or "" if u is nil.
func text(u *api.TaskUsage) string {
	if u == nil {
		return ""
	}
	s := fmt.Sprintf("cpu %.3f memory %d processes %d disk %d %d",
		u.CpuSeconds, u.Memory, u.Processes, u.DiskRead, u.DiskWritten)
	if u.Network != nil {
		s += fmt.Sprintf(" network %d %d", u.Network.Received, u.Network.Sent)
	}
	return s
}

// only returns what the only task uses, or nil if none was read.
func only(t *testing.T, r *Reader, of ...task.Processes) *api.TaskUsage {
	t.Helper()
	all := r.Tasks(map[string][]task.Processes{web: of})
	if len(all) == 0 {
		return nil
	}
	if len(all) > 1 || all[0].TaskId != web {
		t.Fatalf("read %v", all)
	}
	return all[0]
}

func TestTasks(t *testing.T) {
	process := func(supervisor int) task.Processes {
		return task.Processes{PID: 201, Cgroup: "shop-web.1-1-ab12cd", Reaper: supervisor}
	}
	pages := func(n int) int { return n * os.Getpagesize() }
	docker := task.Processes{PID: 1793, Cgroup: container, Network: true}
	for _, tc := range []struct {
		name, files string
		of          task.Processes
		want        string
	}{
		{
			"a container", "version1.txtar", docker,
			"cpu 0.118 memory 5926912 processes 2 disk 4097 8194 network 1736 2218",
		},
		{
			"a container", "version2.txtar", docker,
			"cpu 0.118 memory 5926912 processes 2 disk 4097 8194 network 1736 2218",
		},
		{"Docker is on another host", "version1.txtar", task.Processes{PID: 1793, Cgroup: "0a1b"}, ""},
		{"it has ended", "version1.txtar", task.Processes{PID: 7, Cgroup: container}, ""},
		{ // the orphan and what the supervisor has reaped count, the supervisor itself doesn't
			"processes without a cgroup", "version1.txtar", process(200),
			fmt.Sprintf("cpu 11.900 memory %d processes 3 disk 4096 8292", pages(60)),
		},
		{
			"their supervisor was killed", "version1.txtar", process(99),
			fmt.Sprintf("cpu 11.300 memory %d processes 2 disk 4096 8192", pages(30)),
		},
		{
			"a cgroup without controllers", "version2.txtar", process(200),
			fmt.Sprintf("cpu 2.500 memory %d processes 2 disk 4096 8192", pages(30)),
		},
	} {
		t.Run(tc.files+"/"+tc.name, func(t *testing.T) {
			r, _ := recorded(t, tc.files)
			if got := text(only(t, r, tc.of)); got != tc.want {
				t.Errorf("got  %s\nwant %s", got, tc.want)
			}
		})
	}
}

// Counters don't fall when a sidecar is restarted. What it used while it ran isn't in use any more.
func TestSidecarEnds(t *testing.T) {
	r, dir := recorded(t, "version2.txtar")
	itself := task.Processes{PID: 201, Cgroup: "shop-web", Reaper: 200}
	sidecar := task.Processes{PID: 1793, Cgroup: container}
	both := only(t, r, itself, sidecar)
	if err := os.RemoveAll(filepath.Join(dir, "cgroup", "system.slice")); err != nil {
		t.Fatal(err)
	}
	alone := only(t, r, itself, sidecar)
	if alone.CpuSeconds != both.CpuSeconds || alone.DiskRead != both.DiskRead || alone.DiskWritten != both.DiskWritten {
		t.Errorf("it fell from %s to %s", text(both), text(alone))
	}
	if alone.Processes != both.Processes-2 || alone.Memory >= both.Memory {
		t.Errorf("of %s, %s is left", text(both), text(alone))
	}
	if r.Tasks(nil); len(r.last) > 0 {
		t.Errorf("it remembers ended tasks: %v", r.last)
	}
}

// The host that runs this test has used something, and no more than it has.
func TestNode(t *testing.T) {
	r, err := New()
	if err != nil {
		t.Fatal(err)
	}
	u, err := r.Node(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if u.CpuSeconds <= 0 || u.Cpus == 0 || u.MemoryUsed == 0 || u.MemoryUsed > u.MemoryTotal ||
		u.DiskUsed > u.DiskTotal {
		t.Errorf("it uses %v", u)
	}
}
