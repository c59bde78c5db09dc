package schedule

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/bytesize"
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
	filters := []filter{available}
	if r.Tolerant {
		filters[0] = isUp // a drained or paused node will do
	}
	filters = append(filters, runtimeFilter(r.Spec.GetRuntime()), agentFilter(r))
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
	for _, name := range r.External {
		filters = append(filters, func(c *candidate) *api.Phrase {
			if !spec.MayHaveNetwork(c.Node, name) {
				return phrase.HasNoNetwork(name)
			}
			return nil
		})
	}
	for _, name := range r.Volumes {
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

// roomFilters returns the filters that compare a request with the free room of a node.
func roomFilters(r Request) []filter {
	var filters []filter
	if limit := int(r.Service.Spec.GetPlacement().GetMaxPerNode()); limit > 0 {
		filters = append(filters, func(c *candidate) *api.Phrase {
			staying := c.serviceTasks
			if r.replacesTaskOn(c) {
				staying--
			}
			if staying >= limit {
				return phrase.HasMaxPerNode(limit)
			}
			return nil
		})
	}
	return append(filters, resourceFilter(r), portFilter(r))
}

// IsOut reports whether a node is unfit for a request in a way that it also is while it boots: it is down, or the
// runtime or the data plane doesn't work. After an outage, the control loop briefly waits for such a node to return.
func IsOut(n *api.Node, r Request) bool {
	filters := []filter{isUp, runtimeFilter(r.Spec.GetRuntime())}
	if r.Networked {
		filters = append(filters, planeFilter)
	}
	return firstRefusal(filters, &candidate{Node: n}) != nil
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
		if known < state.CommandSet && need.Set == 0 {
			need = state.TaskNeed(r.Spec, r.Service.Spec.GetPorts(), r.Stack)
		}
		// A command set numbers the features that a binary knows. While need isn't computed, its Set is 0.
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
	why := spec.Isolated(c.Node)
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

// replacesTaskOn reports whether the request gets the room of a task on c.
func (r Request) replacesTaskOn(c *candidate) bool {
	return r.Instead != nil && r.Instead.NodeId == c.Id
}

func resourceFilter(request Request) filter {
	cpus, memory := spec.Reserved(request.Spec)
	oldCPUs, oldMemory := spec.Reserved(request.InsteadSpec)
	gpus, usesGPUs := spec.GPUs(request.Spec)
	oldGPUs, _ := spec.GPUs(request.InsteadSpec)
	return func(c *candidate) *api.Phrase {
		freeCPUs := c.Facts.GetCpusMilli() - c.cpus
		freeMemory := c.Facts.GetMemory() - c.memory
		releasedGPUs := 0
		if request.replacesTaskOn(c) {
			freeCPUs += oldCPUs
			freeMemory += oldMemory
			releasedGPUs = oldGPUs
		}
		// A task that reserves nothing also fits a node whose free room is negative.
		if cpus > 0 && cpus > freeCPUs {
			return phrase.LacksCPUs(float64(cpus) / 1000)
		}
		if memory > 0 && memory > freeMemory {
			return phrase.LacksMemory(bytesize.Format(memory))
		}
		if usesGPUs {
			return lacksGPUs(c, gpus, releasedGPUs)
		}
		return nil
	}
}

// lacksGPUs returns why a node has too few GPUs for a task that needs some, once others are released there, or nil.
// need is 0 for gpus = "all", which reserves none but needs a node that has some.
func lacksGPUs(c *candidate, need, released int) *api.Phrase {
	switch has := int(c.Facts.GetGpus()); {
	case c.Facts == nil, c.Facts.Gpus == nil: // it isn't known
		return nil
	case has == 0:
		return phrase.HasNoGPU
	case need > 0 && c.gpus-released+need > has:
		return phrase.LacksGPUs(need)
	}
	return nil
}

func portFilter(r Request) filter {
	return func(c *candidate) *api.Phrase {
		for _, p := range r.Spec.GetHostPorts() {
			for _, o := range c.ports[portKey(p)] {
				if r.Instead != nil && o.task == r.Instead.Id {
					continue
				}
				if p.HostIp == "" || o.ip == "" || p.HostIp == o.ip { // "" is all addresses
					return phrase.HasPortTaken(portKey(p), o.task)
				}
			}
		}
		return nil
	}
}

func portKey(p *api.HostPort) string {
	if p.Protocol == api.ProtocolUDP {
		return fmt.Sprintf("%d/udp", p.Port)
	}
	return fmt.Sprintf("%d/tcp", p.Port)
}

// pinnedRefusal returns the reason if the only allowed node doesn't fit.
func pinnedRefusal(r Request, n *candidate, why *api.Phrase) *api.Phrase {
	if r.PinWhy != nil {
		return phrase.PinnedNodeRefuses(n.Name, r.PinWhy, why)
	}
	return phrase.NodeRefuses(n.Name, why)
}

// refusals counts nodes by the reason why they don't fit. The key is the reason's text.
type refusals map[string]phrase.Misfit

func (r refusals) add(why *api.Phrase) {
	key := phrase.Text(why)
	r[key] = phrase.Misfit{Nodes: r[key].Nodes + 1, Why: why}
}

// reason returns why none of so many nodes fits, starting with the most frequent refusal.
func (r refusals) reason(nodes int) *api.Phrase {
	if nodes == 0 {
		return phrase.NoNodes
	}
	return phrase.NoNodeFits(slices.SortedFunc(maps.Values(r), func(a, b phrase.Misfit) int {
		return cmp.Or(b.Nodes-a.Nodes, strings.Compare(phrase.Text(a.Why), phrase.Text(b.Why)))
	}))
}
