package operation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// maxListed is for how many nodes a refusal gives the reason.
const maxListed = 5

// chooseTarget returns the node with that id if it can take a group or, for "", the least busy one that can. id is
// never the source, because the caller treats such a move as done.
func chooseTarget(v state.View, g group, id string) (*api.Node, error) {
	return firstFit(v, id, "", func(n *api.Node) error {
		if id == "" && n.Id == g.rows[0].NodeId {
			return errSource
		}
		return checkTarget(v, g, n)
	})
}

// errSource rules out a node without a reason that is worth listing.
var errSource = errors.New("it is the source")

// firstFit returns a node that check accepts. If one is required, it tries no other. Otherwise it tries the preferred
// one, and then all nodes, from the least busy. required and preferred are ids, and may be empty.
func firstFit(v state.View, required, preferred string, check func(*api.Node) error) (*api.Node, error) {
	if required != "" {
		n := v.Node(required)
		if n == nil {
			return nil, fmt.Errorf("there is no node %q; `orch node ls` lists them", required)
		}
		return n, check(n)
	}
	if n := v.Node(preferred); n != nil && check(n) == nil {
		return n, nil
	}
	var reasons []string
	for id := range v.NodesByLoad() {
		n := v.Node(id)
		if n == nil {
			continue
		}
		err := check(n)
		if err == nil {
			return n, nil
		}
		if !errors.Is(err, errSource) {
			reasons = append(reasons, err.Error())
		}
	}
	if len(reasons) == 0 {
		return nil, errors.New("the cluster has no other node")
	}
	slices.Sort(reasons)
	if more := len(reasons) - maxListed; more > 0 {
		reasons = append(reasons[:maxListed], fmt.Sprintf("and %d more", more))
	}
	return nil, fmt.Errorf("no node can take it: %s", strings.Join(reasons, "; "))
}

// checkTarget returns why a node can't take the rows and the tasks of a group from another node, or nil.
func checkTarget(v state.View, g group, n *api.Node) error {
	if err := checkAgent(n); err != nil {
		return err
	}
	if n.Availability != api.NodeActive {
		condition := "paused"
		if n.Availability == api.NodeDrain {
			condition = "drained"
		}
		return fmt.Errorf("node %q is %s; `orch node activate %s` lets it take tasks again", n.Name, condition, n.Name)
	}
	for _, row := range g.rows {
		if err := checkPlace(v, row, n, g.mayDisplace); err != nil {
			return err
		}
	}
	return checkTasks(v, g, n)
}

// checkPlace returns why a row can't come to a node, or nil. A node can only have one copy of a volume that is live,
// which means outside the trash. With mayDisplace, an unused copy there is no obstacle, because the move puts it into
// the trash. That is only set for a move off a drained node that has no other target.
func checkPlace(v state.View, row *api.Volume, n *api.Node, mayDisplace bool) error {
	for _, other := range liveCopies(v, row.Id) {
		if other.NodeId == n.Id && mayDisplace && isDisplaceable(v, other) {
			continue
		}
		switch {
		case other.NodeId == n.Id && other.Kind == api.VolumeManaged && volume.IsUnused(v, other):
			return fmt.Errorf("node %q has its own copy of %q (nothing uses it: "+
				"`orch volume rm %[2]s --node %[1]s` puts it into the trash)", n.Name, row.Id)
		case other.NodeId == n.Id:
			return fmt.Errorf("node %q has its own copy of %q, which a move never replaces", n.Name, row.Id)
		case other.Busy() && other.Operation.Target == n.Id:
			return fmt.Errorf("node %q is getting another copy of %q", n.Name, row.Id)
		}
	}
	// A folder or an external volume has no stack in its name, so another stack may have its data there.
	if other := sharedWith(v, row, n.Id); other != nil {
		return fmt.Errorf("stack %q uses %s on node %q", other.Stack(), other.Name(), n.Name)
	}
	if row.Kind != api.VolumeFolder && !spec.HasRuntime(n, row.Runtime) { // a folder belongs to the host
		return fmt.Errorf("node %q can't use the runtime %s, which %q needs", n.Name, row.Runtime, row.Id)
	}
	return nil
}

// checkTasks returns why the scheduler would not place the tasks of a group on a node, or nil. It is a trial that
// stores nothing. All tasks are placed in one call, so that they have to fit together.
func checkTasks(v state.View, g group, n *api.Node) error {
	var requests []schedule.Request
	for _, slot := range g.slots() {
		u := g.users[slot]
		t := proto.CloneOf(u.task) // a sample on the group's present node; see sampleTasks
		t.NodeId = n.Id
		// The names can't be compared if the old node was removed, as they may depend on its name and labels.
		if v.Node(u.task.NodeId) != nil && !slices.EqualFunc(v.TaskData(t), v.TaskData(u.task), sameName) {
			return fmt.Errorf("%s would mount other data on node %q, as its name depends on the node", slot, n.Name)
		}
		requests = append(requests, schedule.Request{
			Task: t, Service: u.svc, Pin: n.Id,
			Spec:      cmp.Or(v.Version(t.ServiceId, t.Version).GetTask(), u.svc.Spec.Task),
			Stack:     v.Release(u.svc.Stack, u.svc.Release).GetSpec(),
			Networked: len(v.AttachedTo(t.ServiceId, t.Version)) > 0,
			External:  v.ExternalNetworks(t.ServiceId, t.Version),
		})
	}
	for i, d := range schedule.Place(v, requests) {
		if d.Node == "" {
			return fmt.Errorf("%s can't run there: %s", requests[i].Task.SlotId, phrase.Text(d.Reason))
		}
	}
	return nil
}

func sameName(a, b spec.Data) bool { return a.Name == b.Name }
