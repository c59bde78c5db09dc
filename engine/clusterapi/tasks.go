package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// ListTasks returns the tasks of a stack, a service or a node, or all.
func (s *Server) ListTasks(
	ctx context.Context, r *connect.Request[api.ListTasksRequest],
) (*connect.Response[api.ListTasksResponse], error) {
	v := s.Store.View()
	nodeID := ""
	switch {
	case r.Msg.Stack != "" && v.Stack(r.Msg.Stack) == nil:
		return nil, notFound(v, "stack", r.Msg.Stack)
	case r.Msg.Service != "" && v.Service(r.Msg.Service) == nil:
		return nil, notFound(v, "service", r.Msg.Service)
	case r.Msg.Node != "":
		n, err := findNode(v, r.Msg.Node)
		if err != nil {
			return nil, err
		}
		nodeID = n.Id
	}
	return connect.NewResponse(listTasks(v, r.Msg, nodeID)), nil
}

// listTasks returns the tasks that a request selects, whole or as summaries, with notes on their problems.
func listTasks(v state.View, r *api.ListTasksRequest, nodeID string) *api.ListTasksResponse {
	out := &api.ListTasksResponse{
		NodeNames: map[string]string{}, Images: map[string]string{}, Marks: map[string]string{},
	}
	nodeOf := v.NodeFinder()
	versions := versionCache{}
	notes := volumeNotesOf(v, selectedVolumes(v, r, nodeID))
	symptoms := newSymptomNotes(v, time.Now())
	for _, t := range selectedTasks(v, r, nodeID) {
		version := versions.lookUp(v, t)
		n := nodeOf(t.NodeId)
		// This is withReachability without a second lookup of the node.
		t = status.TaskAsShown(t, n)
		note := cmp.Or(notes.of(t), runtimeNote(v, t, n), symptoms.of(t, n)) // only the first is shown
		t = wordedWithNote(t, note)
		mark := status.TaskMark(v, version.service, version.rollout, t)
		if r.Summaries {
			summary := api.Summarize(t, n.GetName(), spec.ShortImage(version.image))
			summary.HasRoles = version.hasRoles
			summary.Mark = mark
			out.Summaries = append(out.Summaries, summary)
			continue
		}
		out.Tasks = append(out.Tasks, t)
		if mark != "" {
			out.Marks[t.Id] = mark
		}
		if version.image != "" {
			out.Images[t.Id] = version.image
		}
	}
	if !r.Summaries && !r.NoNodeNames {
		for _, n := range v.Nodes() {
			out.NodeNames[n.Id] = n.Name
		}
	}
	return out
}

// wordedWithNote returns a task with its phrases as text, and with a note, which may be empty, in front of its own.
func wordedWithNote(t *api.Task, note string) *api.Task {
	t = phrase.Worded(t)
	if note == "" {
		return t
	}
	t = proto.CloneOf(t)
	t.Note = strings.TrimSuffix(note+"; "+t.Note, "; ")
	return t
}

// versionCache saves a long list from reading the same rows for each task.
type versionCache map[versionKey]listedVersion

type versionKey struct{ service, version string }

// listedVersion is what a list shows of a task's version and service.
type listedVersion struct {
	image    string
	hasRoles bool
	service  *api.Service
	rollout  *api.Rollout // the newest of the service, or nil
}

func (c versionCache) lookUp(v state.View, t *api.Task) listedVersion {
	key := versionKey{t.ServiceId, t.Version}
	version, isCached := c[key]
	if !isCached {
		version.image = v.Version(t.ServiceId, t.Version).GetTask().GetImage()
		version.service = v.Service(t.ServiceId)
		version.rollout = v.Rollout(version.service.GetRolloutId())
		version.hasRoles = len(state.ServedRoles(version.service)) > 0
		c[key] = version
	}
	return version
}

// selectedTasks returns the tasks that a request asks for; node is the id of its node, if it names one. It reads the
// narrowest index that applies, and leaves the rest of the selection to isFilteredOut.
func selectedTasks(v state.View, r *api.ListTasksRequest, node string) (all []*api.Task) {
	switch {
	case node != "":
		all = v.TasksOn(node)
	case r.Service != "":
		all = append(v.TasksOf(r.Service), v.Consoles()...) // TasksOf leaves consoles out
	case r.Stack != "":
		for _, svc := range v.ServicesOf(r.Stack) {
			all = append(all, v.TasksOf(svc.Id)...)
		}
		all = append(all, v.Consoles()...)
	default:
		all = v.Tasks()
	}
	return slices.DeleteFunc(all, func(t *api.Task) bool { return isFilteredOut(r, t) })
}

func isFilteredOut(r *api.ListTasksRequest, t *api.Task) bool {
	stack, _ := spec.SplitServiceID(t.ServiceId)
	if !matchesFilter(r.Stack, stack) || !matchesFilter(r.Service, t.ServiceId) {
		return true
	}
	if t.Console != nil && !r.Consoles {
		return true
	}
	return !r.All && !state.Live(t)
}

// selectedVolumes returns the rows that may concern the selected tasks.
func selectedVolumes(v state.View, r *api.ListTasksRequest, node string) []*api.Volume {
	stack := r.Stack
	if stack == "" {
		stack, _ = spec.SplitServiceID(r.Service)
	}
	switch {
	case node != "":
		return v.VolumesAt(node)
	case stack != "":
		return v.VolumesOf(stack)
	}
	return v.Volumes()
}

// withReachability returns a task, which may be nil, marked as unreachable while its node is down.
func withReachability(v state.View, t *api.Task) *api.Task {
	return status.TaskAsShown(t, v.Node(t.GetNodeId()))
}

// runtimeNote returns the note about a task on node n that is ready although Docker is unusable there, or "". Either
// may be nil.
func runtimeNote(v state.View, t *api.Task, n *api.Node) string {
	why := spec.RuntimeError(n, api.RuntimeDocker)
	if why == "" || !state.Ready(t) || v.Version(t.ServiceId, t.Version).GetTask().GetRuntime() != api.RuntimeDocker {
		return ""
	}
	if spec.IsUnwritable(n) { // Docker still responds, but a disk takes no writes
		return "it runs, but " + why
	}
	return "it runs, but can't be stopped or checked with a command: " + why
}
