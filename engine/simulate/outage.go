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

const noDockerMessage = "Docker does not answer"

// DockerHangs makes the Docker of a node stop answering. Its containers keep running, but none starts or stops.
func (w *World) DockerHangs(node string) error { return w.setDocker(node, noDockerMessage) }

// DockerStops is like DockerHangs, but the containers end, too.
func (w *World) DockerStops(node string) error {
	v := w.State.View()
	for _, t := range v.TasksOn(w.nodeID(node)) {
		if isContainer(v, t) && w.agents[t.NodeId].actual[t.Id].GetStartedAt() != nil {
			w.EndTask(t.Id, "exited with code 255")
		}
	}
	return w.DockerHangs(node)
}

// DockerReturns ends DockerHangs and DockerStops.
func (w *World) DockerReturns(node string) error { return w.setDocker(node, "") }

func (w *World) setDocker(node, problem string) error {
	id := w.nodeID(node)
	w.agents[id].dockerHangs = problem != ""
	w.needsTurn[id] = true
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
// a.actual keeps what has really happened to the task, which the engine learns once Docker is back.
func (a *agent) withoutDocker(w *World, t *api.Task) *api.TaskStatus {
	actual := a.actual[t.Id]
	hasStarted := actual.StartedAt != nil

	// A task that has never started can be stopped without Docker.
	if !hasStarted && t.Desired == api.TaskDesired_TASK_DESIRED_STOP {
		a.actual[t.Id] = w.withState(actual, api.TaskState_TASK_STATE_STOPPED, "")
		return a.actual[t.Id]
	}
	// The agent sees the process of a running container, but can't stop it.
	if hasStarted && !state.Ended(actual.State) {
		if w.isDueToStop(t) {
			a.actual[t.Id] = w.ensureNotReady(actual, "cannot stop it: "+noDockerMessage)
		}
		return a.actual[t.Id]
	}
	// There is no process, and only Docker could say why. The agent repeats the state that the engine knows.
	st := w.notReady(t.Status, "its state is unknown: "+noDockerMessage)
	if st.UnobservedSince == nil {
		st.UnobservedSince = timestamppb.New(w.Now)
	}
	if st.State < api.TaskState_TASK_STATE_STARTING { // the outage keeps it from starting
		st.Message = noDockerMessage
		st.HostFaultSince = cmp.Or(st.HostFaultSince, st.UnobservedSince)
	}
	return st
}
