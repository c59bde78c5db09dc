package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// ListTasks returns the tasks of a stack, a service or a node, or all.
func (s *Server) ListTasks(
	ctx context.Context, r *connect.Request[api.ListTasksRequest],
) (*connect.Response[api.ListTasksResponse], error) {
	v, only := s.Store.View(), ""
	switch {
	case r.Msg.Stack != "" && v.Stack(r.Msg.Stack) == nil:
		return nil, notFound(v, "stack", r.Msg.Stack)
	case r.Msg.Service != "" && v.Service(r.Msg.Service) == nil:
		return nil, notFound(v, "service", r.Msg.Service)
	case r.Msg.Node != "":
		n, err := node(v, r.Msg.Node)
		if err != nil {
			return nil, err
		}
		only = n.Id
	}
	out := &api.ListTasksResponse{NodeNames: map[string]string{}, Images: map[string]string{}}
	nodeOf, images := v.NodeFinder(), map[[2]string]string{} // by service and version
	notes, hasRoles := notesOf(v, selectedVolumes(v, r.Msg, only)), map[string]bool{}
	symptomNote := symptomNotes(v, time.Now())
	for _, t := range selected(v, r.Msg, only) {
		image, known := images[[2]string{t.ServiceId, t.Version}]
		if !known {
			image = v.Version(t.ServiceId, t.Version).GetTask().GetImage()
			images[[2]string{t.ServiceId, t.Version}] = image
			hasRoles[t.ServiceId] = len(state.ServedRoles(v.Service(t.ServiceId))) > 0
		}
		n := nodeOf(t.NodeId)
		t = status.Known(t, n)
		if t = notes.worded(t, cmp.Or(runtimeNote(v, t, n), symptomNote(t, n))); r.Msg.Summaries {
			summary := api.Summarize(t, n.GetName(), spec.ShortImage(image))
			summary.HasRoles = hasRoles[t.ServiceId]
			out.Summaries = append(out.Summaries, summary)
		} else if out.Tasks = append(out.Tasks, t); image != "" {
			out.Images[t.Id] = image
		}
	}
	if !r.Msg.Summaries && !r.Msg.NoNodeNames {
		for _, n := range v.Nodes() {
			out.NodeNames[n.Id] = n.Name
		}
	}
	return connect.NewResponse(out), nil
}

// selected returns the tasks that a request asks for; node is the id of its node, if it names one.
func selected(v state.View, r *api.ListTasksRequest, node string) (all []*api.Task) {
	switch {
	case node != "":
		all = v.TasksOn(node)
	case r.Service != "":
		all = v.TasksOf(r.Service)
	case r.Stack != "":
		for _, svc := range v.ServicesOf(r.Stack) {
			all = append(all, v.TasksOf(svc.Id)...)
		}
	default:
		all = v.Tasks()
	}
	if node == "" && r.Service+r.Stack != "" {
		all = append(all, v.Consoles()...)
	}
	return slices.DeleteFunc(all, func(t *api.Task) bool {
		stack, _ := spec.SplitServiceID(t.ServiceId)
		return r.Stack != "" && stack != r.Stack || r.Service != "" && t.ServiceId != r.Service ||
			!r.All && !state.Live(t) || t.Console != nil && !r.Consoles
	})
}

// selectedVolumes returns the rows that may concern the tasks of selected.
func selectedVolumes(v state.View, r *api.ListTasksRequest, node string) []*api.Volume {
	stack, _ := spec.SplitServiceID(r.Service)
	switch stack = cmp.Or(r.Stack, stack); {
	case node != "":
		return v.VolumesAt(node)
	case stack != "":
		return v.VolumesOf(stack)
	}
	return v.Volumes()
}

// known is like status.Known for a task, which may be nil, and its node.
func known(v state.View, t *api.Task) *api.Task { return status.Known(t, v.Node(t.GetNodeId())) }

// runtimeNote returns the note about a task on node n that is ready although Docker is unusable there, or "". Either
// may be nil.
func runtimeNote(v state.View, t *api.Task, n *api.Node) string {
	why := spec.RuntimeError(n, api.RuntimeDocker)
	if why == "" || !state.Ready(t) || v.Version(t.ServiceId, t.Version).GetTask().GetRuntime() != api.RuntimeDocker {
		return ""
	}
	if spec.IsUnwritable(n) {
		return "it runs, but " + why
	}
	return "it runs, but can't be stopped or checked with a command: " + why
}
