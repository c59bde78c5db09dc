package task_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
)

func TestIDsOfSidecars(t *testing.T) {
	for run, want := range map[uint32]string{1: "a/web.1#3/proxy", 2: "a/web.1#3/proxy#2"} {
		id := task.SidecarID("a/web.1#3", "proxy", run)
		if id != want || task.MainID(id) != "a/web.1#3" || task.MainID(task.MainID(id)) != "a/web.1#3" {
			t.Errorf("run %d is %s, of %s", run, id, task.MainID(id))
		}
	}
}

// The containers of a task with sidecars share the network of one more; processes and other tasks don't.
func TestNetworkOf(t *testing.T) {
	const main = "a/web.1#3"
	s := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "x", Hostname: "h", HostPorts: []*api.HostPort{{Port: 80}},
		Sysctls: map[string]string{"net.core.somaxconn": "9", "kernel.shmmax": "9"}}
	if task.Holder(s) != nil || task.NetworkOf(main, s) != "" {
		t.Error("a task without sidecars has a holder")
	}
	s.Sidecars = []*api.Sidecar{{Name: "proxy", Task: &api.TaskSpec{Runtime: api.RuntimeDocker}}}
	h := task.Holder(s)
	id := task.SidecarID(main, h.Name, 1)
	if !task.IsHolderSidecar(h) || task.IsHolderSidecar(s.Sidecars[0]) ||
		len(h.Task.HostPorts) != 1 || len(h.Task.Sysctls) != 1 {
		t.Errorf("the holder is %v", h)
	}
	if task.NetworkOf(main, s) != id || task.NetworkOf(main+"/proxy", s.Sidecars[0].Task) != id ||
		task.NetworkOf(id, h.Task) != "" {
		t.Error("they don't share the holder's network")
	}
	s.Runtime = api.RuntimeProcess
	if task.Holder(s) != nil || task.NetworkOf(main, s) != "" {
		t.Error("processes have a holder")
	}
}

func TestRestartDelay(t *testing.T) {
	for failures, want := range map[int]time.Duration{1: time.Second, 3: 4 * time.Second, 99: time.Minute} {
		if got := task.RestartDelay(failures); got != want {
			t.Errorf("after %d failures: %s", failures, got)
		}
	}
	at := time.Unix(1000, 0)
	st := &api.TaskStatus{StateSince: timestamppb.New(at)}
	if task.WasStable(st) {
		t.Error("steady without having been ready")
	}
	if st.ReadySince = timestamppb.New(at.Add(-10 * time.Second)); !task.WasStable(st) {
		t.Error("not steady after 10 s")
	}
}
