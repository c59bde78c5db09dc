package enroll

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// checkOtherReplicas returns an error if a node has a replica whose service has too few other ready ones. A replica is
// a volume that its service can refill from its other tasks, as a replicated database does.
func checkOtherReplicas(v state.View, node string) error {
	for _, row := range v.VolumesAt(node) {
		if row.NodeId != node || !row.Exists || !v.IsReplicaVolume(row) {
			continue
		}
		for _, slot := range v.VolumeUsers(row) {
			service, _, _ := strings.Cut(slot, ".") // as in shop/db.1
			if !hasEnoughOtherReplicas(v, service, row) {
				return fmt.Errorf("cannot abandon volume %q: %s has too few other ready replicas; try again once "+
					"`orch ps %[2]s` shows them, or give it up anyway with `orch node rm %s --abandon-volumes --force`",
					row.Id, service, row.NodeName)
			}
		}
	}
	return nil
}

// hasEnoughOtherReplicas reports whether a service can do without the slots that use a volume. Its minimum of available
// replicas must serve, or all the others if there are fewer. At least one must in any case.
func hasEnoughOtherReplicas(v state.View, service string, row *api.Volume) bool {
	serving, notServing := v.Peers(service, row.Slots)
	minAvailable := v.MinAvailable(v.Service(service), v.CountRegular(service))
	needed := min(minAvailable, len(serving)+len(notServing))
	return len(serving) >= max(needed, 1)
}
