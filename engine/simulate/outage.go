package simulate

import (
	"cmp"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// The fake agent reports tasks during an outage of Docker as agent/task/outage.go and agent/worker/outage.go do, on a
// host where the processes of containers are visible.

const noDocker = "Docker does not answer"

// DockerHangs makes the Docker of a node stop answering. Its containers keep running, but none starts or stops.
func (w *World) DockerHangs(node string) error { return w.setDocker(node, noDocker) }

// DockerStops is like DockerHangs, but the containers end, too.
func (w *World) DockerStops(node string) error {
	v := w.State.View()
	for _, t := range v.TasksOn(w.node(node)) {
		if isContainer(v, t) && w.agents[t.NodeId].local[t.Id].GetStartedAt() != nil {
			w.End(t.Id, "exited with code 255")
		}
	}
	return w.DockerHangs(node)
}

// DockerReturns ends DockerHangs and DockerStops.
func (w *World) DockerReturns(node string) error { return w.setDocker(node, "") }

func (w *World) setDocker(node, problem string) error {
	id := w.node(node)
	w.agents[id].noDocker, w.roused[id] = problem != "", true
	facts := proto.CloneOf(w.State.View().Node(id).Facts)
	for _, r := range facts.Runtimes {
		if r.Name == api.RuntimeDocker {
			r.Error = problem
		}
	}
	return w.NodeSet(node, &api.SetNode{Facts: facts})
}

func isContainer(v state.View, t *api.Task) bool {
	return v.Version(t.ServiceId, t.Version).GetTask().GetRuntime() == api.RuntimeDocker
}

// withoutDocker returns the status that the agent reports of a container while its Docker doesn't answer.
func (a *agent) withoutDocker(w *World, t *api.Task) *api.TaskStatus {
	real := a.local[t.Id]
	switch started := real.StartedAt != nil; {
	case !started && t.Desired == api.TaskDesired_TASK_DESIRED_STOP:
		a.local[t.Id] = w.to(real, api.TaskState_TASK_STATE_STOPPED, "")
		return a.local[t.Id]
	case started && !state.Ended(real.State):
		if t.Desired == api.TaskDesired_TASK_DESIRED_STOP && (t.Drained || w.Followed == nil) {
			a.local[t.Id] = cmp.Or(withMessage(real, "cannot stop it: "+noDocker), real)
		}
		return a.local[t.Id]
	}
	st := proto.CloneOf(t.Status)
	st.Ready, st.Slow, st.Message = false, false, "its state is unknown: "+noDocker
	st.UnobservedSince = cmp.Or(st.UnobservedSince, timestamppb.New(w.Now))
	if st.State < api.TaskState_TASK_STATE_STARTING {
		st.Message, st.HostFaultSince = noDocker, cmp.Or(st.HostFaultSince, st.UnobservedSince)
	}
	return st
}
