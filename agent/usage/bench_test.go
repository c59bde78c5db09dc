package usage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"orch/agent/task"
	"orch/internal/testneed"
)

// BenchmarkTasks reads 1,000 tasks of one process each: by their cgroups, which needs root, and without. Idle ones
// haven't run since they were read before.
func BenchmarkTasks(b *testing.B) {
	b.Run("idle", func(b *testing.B) { benchmark(b, true, true) })
	b.Run("running", func(b *testing.B) { benchmark(b, true, false) })
	b.Run("ungrouped", func(b *testing.B) { benchmark(b, false, false) })
}

func benchmark(b *testing.B, grouped, idle bool) {
	const tasks = 1000
	name := fmt.Sprintf("orch-bench-%d", os.Getpid())
	folders, _ := filepath.Glob("/sys/fs/cgroup/*/cgroup.procs")
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.procs"); err == nil {
		folders = []string{"/sys/fs/cgroup/cgroup.procs"}
	}
	if !grouped {
		folders = nil
	} else {
		testneed.Root(b)
	}
	all := map[string][]task.Processes{}
	var started []*exec.Cmd
	var made []string
	b.Cleanup(func() {
		for _, c := range started {
			_, _ = c.Process.Kill(), c.Wait()
		}
		for i := len(made) - 1; i >= 0; i-- {
			if err := os.Remove(made[i]); err != nil && !errors.Is(err, os.ErrNotExist) {
				b.Error(err)
			}
		}
	})
	for i := range tasks {
		c := exec.Command("sleep", "1000")
		if err := c.Start(); err != nil {
			b.Fatal(err)
		}
		started = append(started, c)
		for _, f := range folders {
			parent := filepath.Join(filepath.Dir(f), name)
			own := filepath.Join(parent, strconv.Itoa(i))
			if i == 0 {
				made = append(made, parent)
			}
			if os.MkdirAll(own, 0o755) != nil {
				continue // this hierarchy needs settings
			}
			made = append(made, own)
			_ = os.WriteFile(filepath.Join(own, "cgroup.procs"), []byte(strconv.Itoa(c.Process.Pid)), 0o644)
		}
		all[strconv.Itoa(i)] = []task.Processes{
			{PID: c.Process.Pid, Cgroup: fmt.Sprintf("%s/%d", name, i), Reaper: 1, Network: grouped},
		}
	}
	r, err := New()
	if err != nil {
		b.Fatal(err)
	}
	var before, after unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &before)
	for b.Loop() {
		for _, h := range r.last {
			for _, p := range h.running {
				if !idle {
					p.usage.CpuSeconds = -1
				}
			}
		}
		if n := len(r.Tasks(all)); n != tasks {
			b.Fatalf("read %d tasks", n)
		}
	}
	_ = unix.Getrusage(unix.RUSAGE_SELF, &after)
	used := after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano()
	b.ReportMetric(float64(used)/1e6/float64(b.N), "cpu-ms/op")
}
