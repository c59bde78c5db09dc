package schedule_test

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// listed is a cluster without indexes.
type listed struct {
	nodes  []*api.Node
	tasks  []*api.Task
	specOf func(*api.Task) *api.TaskSpec
}

func (l listed) where(is func(*api.Task) bool) []*api.Task {
	return slices.DeleteFunc(slices.Clone(l.tasks), func(t *api.Task) bool { return !is(t) })
}

func (l listed) Nodes() []*api.Node {
	return slices.SortedFunc(slices.Values(l.nodes), func(a, b *api.Node) int { return cmp.Compare(a.Id, b.Id) })
}

func (l listed) Node(id string) *api.Node {
	if i := slices.IndexFunc(l.nodes, func(n *api.Node) bool { return n.Id == id }); i >= 0 {
		return l.nodes[i]
	}
	return nil
}

func (l listed) Size() (nodes, tasks int) { return len(l.nodes), len(l.tasks) }

func (l listed) RoomKeeper(string) *api.Task { return nil }

func (l listed) LiveOn(id string) int { return l.count(state.Live)[id] }

func (l listed) NodesByLoad() iter.Seq[string] {
	var ids []string
	for _, n := range l.Nodes() {
		ids = append(ids, n.Id)
	}
	live := l.count(state.Live)
	slices.SortStableFunc(ids, func(a, b string) int { return live[a] - live[b] })
	return slices.Values(ids)
}

func (l listed) TasksOf(id string) []*api.Task {
	return l.where(func(t *api.Task) bool { return t.ServiceId == id })
}

func (l listed) TasksOn(id string) []*api.Task {
	return l.where(func(t *api.Task) bool { return t.NodeId == id })
}

func (l listed) count(is func(*api.Task) bool) map[string]int {
	all := map[string]int{}
	for _, t := range l.where(is) {
		all[t.NodeId]++
	}
	delete(all, "")
	return all
}

func (l listed) LiveByNode(id string) map[string]int {
	return l.count(func(t *api.Task) bool { return t.ServiceId == id && state.Live(t) })
}

func (l listed) LiveOf(id, node string) int { return l.LiveByNode(id)[node] }

func (l listed) SurgeByNode(string) map[string]int { return map[string]int{} }

func (l listed) FailuresByNode(id, version string) (failures, hostFaults map[string]int) {
	l.tasks = l.where(func(t *api.Task) bool { return t.ServiceId == id && t.Version == version })
	return l.count(func(t *api.Task) bool { return t.Status.GetState() == api.TaskState_TASK_STATE_FAILED }),
		l.count(func(t *api.Task) bool { return t.Status.GetHostFaultSince() != nil })
}

func (l listed) Version(service, hash string) *api.Version {
	return &api.Version{Task: l.specOf(&api.Task{ServiceId: service, Version: hash})}
}

func placeOn(
	nodes []*api.Node, tasks []*api.Task, specOf func(*api.Task) *api.TaskSpec, requests []schedule.Request,
) []schedule.Decision {
	return schedule.Place(listed{nodes, tasks, specOf}, requests)
}

// Considering only the least busy nodes gives what comparing all of them does. A spread over a label that no node has
// forces that.
func TestFewCandidatesSuffice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		number := func(most int) int { return rapid.IntRange(0, most).Draw(t, "n") }
		var nodes []*api.Node
		for i := range 1 + number(30) {
			nodes = append(nodes, &api.Node{Id: fmt.Sprint(i), Status: api.NodeUp, Facts: &api.NodeFacts{
				CpusMilli: int64(number(9)), Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeProcess}},
			}})
		}
		var tasks []*api.Task
		for range number(60) {
			tasks = append(tasks, &api.Task{ServiceId: "s/other", NodeId: fmt.Sprint(number(30))})
		}
		none := func(*api.Task) *api.TaskSpec { return nil }
		var few, all []schedule.Request
		for range 1 + number(10) {
			id, keep, avoid := fmt.Sprint("s/", number(3)), fmt.Sprint(number(20)), fmt.Sprint(number(20))
			task := &api.TaskSpec{Runtime: api.RuntimeProcess, Resources: &api.Resources{CpusMilli: int64(number(2))}}
			for range 1 + number(4) {
				r := schedule.Request{
					Task: &api.Task{Version: fmt.Sprint(task.Resources.CpusMilli)}, Spec: task,
					PreferNode: keep, AvoidNode: avoid, Service: &api.Service{Id: id},
				}
				few = append(few, r)
				spread := &api.Placement{Spread: []string{"node.labels.none"}}
				r.Service = &api.Service{Id: id, Spec: &api.ServiceSpec{Placement: spread}}
				all = append(all, r)
			}
		}
		got, want := placeOn(nodes, tasks, none, few), placeOn(nodes, tasks, none, all)
		same := func(a, b schedule.Decision) bool { return a.Node == b.Node && phrase.Same(a.Reason, b.Reason) }
		if !slices.EqualFunc(got, want, same) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
