package spec

import "orch/engine/api"

// KeptApart maps the name of each history to the name of its volume, and the reverse. The two should be on different
// nodes, so that one outlives the other. Replicas are left out: they protect each other, and spreading them matters
// more.
func KeptApart(stack *api.StackSpec) map[string]string {
	others := map[string]string{}
	for _, h := range Histories(stack) {
		if !isReplicaOfFirstSlot(stack, h.Of) {
			others[h.Volume] = h.Of
			others[h.Of] = h.Volume
		}
	}
	return others
}

func isReplicaOfFirstSlot(stack *api.StackSpec, name string) bool {
	for _, declared := range stack.Volumes {
		if (Data{Name: declared.Name}).NameInSlot("1") == name {
			return declared.Replica
		}
	}
	return false
}
