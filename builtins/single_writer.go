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

// refuseOverlappingWriters refuses the order start-first where an old and a new task would write to the same data.
func (b *stackBuilder) refuseOverlappingWriters() {
	if b.run.Stored {
		return // its release may still have to be rolled out or back
	}
	for _, s := range b.spec.Services {
		for _, policy := range []*api.RolloutPolicy{s.Update, s.Rollback} {
			if why := b.whyWritersOverlap(b.services[s.Name], policy); why != "" {
				b.report(policy.Origin, `service %q: order = "start-first" runs an old and a new task side by side, `+
					`but %s: leave out the order, or set shared = True if both may use it`, s.Name, spec.Shown(why))
				break // one error for a service is enough
			}
		}
	}
}

// whyWritersOverlap returns what two versions of a service would write to at once under a policy, or "".
func (b *stackBuilder) whyWritersOverlap(s *Service, policy *api.RolloutPolicy) string {
	if s.isJob() || policy.GetOrder() != api.OrderStartFirst {
		return ""
	}
	if policy.Origin == "" {
		return "" // a default update is safe, and a default rollback has the order of the update
	}
	chosenAt, _ := positionOf(placeOf(policy.Origin))
	var mounts []*api.Mount
	for _, v := range s.values("mounts") {
		// The importer only leaves start-first beside the files of a Compose project, which it alone can recognize.
		if !b.run.isImported(chosenAt) || !b.run.isImported(v.at) {
			mounts = append(mounts, v.spec.(*api.Mount))
		}
	}
	return spec.WhyExclusive(&api.TaskSpec{Mounts: mounts})
}
