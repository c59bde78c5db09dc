package enroll

import (
	"fmt"

	"orch/engine/state"
)

// checkAtMostOne returns an error if a node has a task of a service with at_most_one. A node that leaves is removed
// before its tasks have stopped, and the successor would start at once.
func checkAtMostOne(v state.View, node string) error {
	for _, t := range v.TasksOn(node) {
		// Ended tasks and consoles are no replicas.
		if svc := v.Service(t.ServiceId); state.IsReplica(t) && svc.GetSpec().GetAtMostOne() {
			return fmt.Errorf("this node can't leave: it runs %s, which has at_most_one and must end first: "+
				"run `orch node drain %s --wait`, or `orch stack stop %s`", t.Id, v.Node(node).GetName(), svc.Stack)
		}
	}
	return nil
}
