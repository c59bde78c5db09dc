package builtins

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// A node that is down may only be cut off. A local volume keeps its task from being replaced elsewhere meanwhile, but
// shared storage would get a second writer. So such a service has at_most_one by default.

// writesToSharedStorage reports whether a service writes to data that every node can mount, and expects no other
// writer there.
func (c *call) writesToSharedStorage() bool {
	return slices.ContainsFunc(c.valuesOf("mounts"), func(v *Value) bool {
		var volume *api.VolumeSpec
		if v.volume != nil {
			volume = v.volume.spec.(*api.VolumeSpec)
		}
		m := v.spec.(*api.Mount)
		return spec.IsExclusive(m) && spec.IsOnSharedStorage(m, volume)
	})
}

// allowsOneTask reports whether nothing in a service asks for two tasks at once, or for a time to replace a lost one.
func allowsOneTask(s *api.ServiceSpec) bool {
	single := &api.ServiceSpec{
		AtMostOne: true, Mode: s.Mode, Replicas: s.Replicas, Autoscale: s.Autoscale,
		RescheduleAfter: s.RescheduleAfter, Update: s.Update, Rollback: s.Rollback,
	}
	return spec.AtMostOneConflict(single) == ""
}
