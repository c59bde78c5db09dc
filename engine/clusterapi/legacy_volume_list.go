package clusterapi

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// A volume has no row until all engines and its node's agent are upgraded to record volumes.

// volumesWithoutRows returns such volumes of a stack, or of all, from a node's reply. If the node hasn't answered, they
// are the ones that its slots are known to use.
func volumesWithoutRows(v state.View, reply nodeReply, stack string) (all []*api.VolumeStatus) {
	n := reply.node
	if v.Cluster().GetVolumesRecorded() && state.KnowsRows(n) {
		return nil
	}
	users := volumeUsers(v, n.Id)
	if reply.err != nil {
		for id, slots := range users {
			all = append(all, &api.VolumeStatus{Id: id, Node: n.Name, Slots: slots})
		}
	}
	for _, h := range reply.answer.GetVolumes() {
		if !h.Unowned { // an unowned one is named like a volume of orch, but no cluster has created it
			all = append(all, &api.VolumeStatus{
				Id: h.Id, Node: n.Name, Runtime: h.Runtime, Place: h.Place, Slots: users[h.Id], Size: h.Size,
			})
		}
	}
	return filter(all, func(status *api.VolumeStatus) bool {
		hasRow := slices.ContainsFunc(v.Copies(status.Id), func(c *api.Volume) bool { return c.NodeId == n.Id })
		return !hasRow && matchesStack(stack, status.Id)
	})
}

// volumeUsers returns the slots that use volumes on a node, by volume id: declared slots, and those
// whose tasks haven't stopped yet.
func volumeUsers(v state.View, node string) map[string][]string {
	users := map[string][]string{}
	use := func(slot, volume string) {
		stack, _, _ := strings.Cut(slot, "/")
		if id := stack + "/" + volume; !slices.Contains(users[id], slot) {
			users[id] = append(users[id], slot)
		}
	}
	for _, held := range v.MountedOn(node) {
		use(held.Slot, held.Volume)
	}
	for _, t := range v.TasksOn(node) {
		for _, m := range v.Version(t.ServiceId, t.Version).GetTask().GetMounts() {
			if m.Type == api.MountVolume && !state.Ended(t.Status.GetState()) {
				use(t.SlotId, state.NamesOf(v, t).Fill(m.Source))
			}
		}
	}
	return users
}
