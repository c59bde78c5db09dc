package process

import (
	"bytes"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/testneed"
)

func TestScopeName(t *testing.T) {
	if got, want := scopeName("shop/web.1#3", 77), "orch-shop-web.1-3-77.scope"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := scopeName(strings.Repeat("a", 300), 1<<22); len(got) > 255 {
		t.Errorf("the name has %d bytes", len(got))
	}
}

// The lines have the format of cgroups(7), "/proc/pid/cgroup".
func TestFindCgroup(t *testing.T) {
	for text, want := range map[string]string{
		"0::/system.slice/a.scope\n":                                   "/system.slice/a.scope",
		"9:freezer:/\n4:cpu,cpuacct:/system.slice/a.scope\n":           "/system.slice/a.scope",
		"0::/system.slice/orch.service\n1:name=systemd:/not-a.scope\n": "",
	} {
		if got := findCgroup(text, "a.scope"); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// orch.service lowers the agent's score. The test raises it instead, which needs no privilege and is inherited alike.
func TestTasksDoNotInheritTheOOMScore(t *testing.T) {
	score := func(pid int) string {
		text, err := os.ReadFile(oomScorePath(pid))
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(text))
	}
	own := score(os.Getpid())
	n, _ := strconv.Atoi(own)
	testneed.Machine(t, "the right to lower its OOM score to 0", n <= 0)
	if err := os.WriteFile(oomScorePath(os.Getpid()), []byte("300"), 0); err != nil {
		t.Fatal(err)
	}
	defer os.WriteFile(oomScorePath(os.Getpid()), []byte(own), 0)
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(secrets)
	r, err := New(Config{Cluster: secrets, Dir: t.TempDir(), SecretsDir: secrets})
	if err != nil {
		t.Fatal(err)
	}
	tk := &task.Task{ID: "s/web.1#1", Stack: "s", Spec: &api.TaskSpec{Command: []string{"sleep", "1000"}}}
	if _, err := r.Start(t.Context(), tk); err != nil {
		t.Fatal(err)
	}
	defer r.Remove(t.Context(), tk.ID)
	var st state
	if err := load(r.dir(tk.ID), stateFile, &st); err != nil {
		t.Fatal(err)
	}
	if task, shim := score(st.Child.PID), score(st.Shim.PID); task != "0" || shim != "300" {
		t.Errorf("the task has the score %s, want 0; its shim has %s, want the agent's 300", task, shim)
	}
	var out bytes.Buffer
	_, err = r.Exec(t.Context(), tk.ID, &task.Command{
		Argv:  []string{"sh", "-c", "read line; cat /proc/self/oom_score_adj"},
		Stdin: io.NopCloser(strings.NewReader("\n")), Stdout: &out, Stderr: io.Discard,
	})
	if err != nil || out.String() != "0\n" {
		t.Errorf("a command in the task has the score %q, want 0: %v", out.String(), err)
	}
}
