package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// exposesCA is the command set since which the cluster records that a former engine has the CA's key.
const exposesCA = 15

// markCAExposed marks all roots if a node stops being an engine, so that the leader replaces them. next is nil for a
// node that is removed.
func (w *writer) markCAExposed(old, next *api.Node) {
	wasEngine := old.GetRole() == api.RoleEngine && next.GetRole() != api.RoleEngine
	if !wasEngine || w.set < exposesCA || w.Cluster().GetTrust() == nil {
		return
	}
	c := proto.CloneOf(w.Cluster())
	for _, root := range []*api.Root{c.Trust.Current, c.Trust.Next, c.Trust.Previous} {
		if root != nil {
			root.Exposed = true
		}
	}
	c.Trust.Automatic = true
	c.Generation++ // or a step of a rotation that is being proposed would undo the marks
	w.put(clusterTable, c)
}
