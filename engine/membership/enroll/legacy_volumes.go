// Legacy: a cluster from before command set 11 has no rows of volumes until they have been recorded.

package enroll

import (
	"fmt"

	"orch/engine/state"
)

// legacyCheckNoVolumes is CheckNoVolumes by the mounts of the node's slots.
func legacyCheckNoVolumes(v state.View, node string) error {
	var all []string
	for _, held := range v.HeldVolumesOn(node) {
		all = append(all, fmt.Sprintf("%q of %s", held.Volume, held.Slot))
	}
	return dataLossError(v.Node(node), all, "save it first, or give it up with --abandon-volumes")
}
