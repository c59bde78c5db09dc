package schedule

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// filter returns why a node doesn't fit, or nil. The phrase follows a count, as in "2 nodes lack memory".
type filter func(*candidate) *api.Phrase

// firstRefusal returns the reason of the first filter that a node fails, or nil.
func firstRefusal(filters []filter, c *candidate) *api.Phrase {
	for _, f := range filters {
		if why := f(c); why != nil {
			return why
		}
	}
	return nil
}

func filtersFor(r Request) []filter { return append(fixedFilters(r), roomFilters(r)...) }

// fixedFilters returns the filters whose result doesn't depend on other tasks. A node is reported with the first filter
// that it fails, so their order decides what operators read.
func fixedFilters(r Request) []filter {
	filters := []filter{availabilityFilter(r), runtimeFilter(r.Spec.GetRuntime()), agentFilter(r)}
	if len(spec.StoredImages(r.Spec)) > 0 {
		filters = append(filters, platformFilter(r.Spec))
	}
	if spec.HasNetworkCheck(r.Spec) { // the agent has to connect to the container for it
		filters = append(filters, isolationFilter)
	}
	if r.Networked {
		filters = append(filters, planeFilter)
	}
	// A node that doesn't report its networks or volumes passes the next two kinds of filters.
	for _, name := range r.ExternalNetworks {
		filters = append(filters, func(c *candidate) *api.Phrase {
			if !spec.MayHaveNetwork(c.Node, name) {
				return phrase.HasNoNetwork(name)
			}
			return nil
		})
	}
	for _, name := range r.ExternalVolumes {
		filters = append(filters, func(c *candidate) *api.Phrase {
			if !spec.MayHaveVolume(c.Node, name) {
				return phrase.HasNoVolume(name)
			}
			return nil
		})
	}
	if r.Unfit != nil { // the task's volumes may rule nodes out
		filters = append(filters, func(c *candidate) *api.Phrase { return r.Unfit(c.Id) })
	}
	for _, text := range r.Service.Spec.GetPlacement().GetConstraints() {
		filters = append(filters, constraintFilter(text))
	}
	return filters
}

// constraintFilter rejects the nodes that fail a constraint, or all if it is invalid.
func constraintFilter(text string) filter {
	constraint, err := spec.ParseConstraint(text)
	return func(c *candidate) *api.Phrase {
		if err != nil || !constraint.Holds(c.Node) {
			return phrase.FailsConstraint(text)
		}
		return nil
	}
}

// MayBeBooting reports whether a node is unfit for a request in a way that it also is while it boots: it is down, or
// the runtime or the data plane doesn't work. After an outage, the control loop briefly waits for such a node to
// return.
func MayBeBooting(n *api.Node, r Request) bool {
	filters := []filter{isUp, runtimeFilter(r.Spec.GetRuntime())}
	if r.Networked {
		filters = append(filters, planeFilter)
	}
	return firstRefusal(filters, &candidate{Node: n}) != nil
}

// availabilityFilter rejects the nodes that are down, drained or paused, except for a pinned node that may be inactive.
func availabilityFilter(r Request) filter {
	if !r.AcceptsInactive {
		return available
	}
	pin := r.Pin
	return func(c *candidate) *api.Phrase {
		if c.Id == pin {
			return isUp(c)
		}
		return available(c)
	}
}

func isUp(c *candidate) *api.Phrase {
	if c.Status != api.NodeUp {
		return phrase.IsDown
	}
	return nil
}

func available(c *candidate) *api.Phrase {
	switch {
	case c.Status != api.NodeUp:
		return phrase.IsDown
	case c.DrainStops:
		return phrase.IsDrainedToStop(c.Name)
	case c.Availability == api.NodeDrain:
		return phrase.IsDrained
	case c.Availability == api.NodePause:
		return phrase.IsPaused
	}
	return nil
}

func runtimeFilter(name string) filter {
	return func(c *candidate) *api.Phrase {
		switch r := spec.Runtime(c.Node, name); {
		case r == nil:
			return phrase.HasNoRuntime(name)
		case r.Error != "":
			return phrase.CannotUseRuntime(name, r.Error)
		}
		return nil
	}
}

// agentFilter rejects nodes whose agent is too old to know a setting of the task, and would silently get it wrong.
func agentFilter(r Request) filter {
	var need state.Need // only computed once a node is older than this engine
	return func(c *candidate) *api.Phrase {
		known := state.AgentSet(c.Node)
		if known >= state.CommandSet {
			return nil
		}
		if need.Set == 0 {
			need = state.TaskNeed(r.Spec, r.Service.Spec.GetPorts(), r.Stack)
		}
		if known >= need.Set {
			return nil
		}
		return phrase.HasOlderOrch(need.Feature)
	}
}

// platformFilter rejects nodes for whose platform a task has no stored image.
func platformFilter(t *api.TaskSpec) filter {
	return func(c *candidate) *api.Phrase {
		if platform := spec.MissingPlatform(t, c.Node); platform != "" {
			return phrase.HasOtherPlatform(platform)
		}
		return nil
	}
}

// isolationFilter rejects nodes that can't connect to their containers.
func isolationFilter(c *candidate) *api.Phrase {
	why := spec.WhyIsolated(c.Node)
	if why == "" {
		return nil
	}
	return phrase.IsIsolated(why)
}

// planeFilter rejects nodes without a data plane, unless the cluster has only one node.
func planeFilter(c *candidate) *api.Phrase {
	why := c.Facts.GetPlane().GetError()
	if why == "" || c.alone {
		return nil
	}
	return phrase.HasNoDataPlane(why)
}
