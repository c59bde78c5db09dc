package spec_test

import (
	"testing"

	"orch/engine/api"
	"orch/engine/spec"
)

// TestSidecarsArePartOfTheirTask checks that a task's room and version include its sidecars.
func TestSidecarsArePartOfTheirTask(t *testing.T) {
	s := web()
	s.Task.Resources = &api.Resources{CpusMilli: 500, Memory: 1 << 20}
	before := spec.Version(s.Task)
	proxy := &api.Sidecar{Name: "proxy", Task: &api.TaskSpec{
		Runtime: api.RuntimeDocker, Image: "proxy:1", Resources: &api.Resources{CpusMilli: 250},
	}}
	s.Task.Sidecars = []*api.Sidecar{proxy, {Name: "logs", Task: &api.TaskSpec{Resources: &api.Resources{Memory: 5}}}}
	if cpus, memory := spec.Reserved(s.Task); cpus != 750 || memory != 1<<20+5 {
		t.Errorf("it reserves %d, %d", cpus, memory)
	}
	with := spec.Version(s.Task)
	if with == before {
		t.Error("a sidecar changes no version")
	}
	programs := spec.Programs(&api.StackSpec{Services: []*api.ServiceSpec{s}}).Services
	if len(programs) != 3 || programs[1].Name != "web/proxy" || !spec.HasMutableTag(programs[1].Task) {
		t.Fatalf("programs: %v", programs)
	}
	programs[1].Task.Image += "@sha256:0"
	if spec.Version(s.Task) == with || proxy.Task.Image != "proxy:1@sha256:0" {
		t.Error("the image of a sidecar isn't set through its program")
	}
}
