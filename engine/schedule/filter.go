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

// explain returns the reason of the first filter that a node fails, or nil.
func explain(filters []filter, c *candidate) *api.Phrase {
	for _, f := range filters {
		if why := f(c); why != nil {
			return why
		}
	}
	return nil
}

func filtersFor(r Request) []filter { return append(fixedFilters(r), roomFilters(r)...) }

// fixedFilters returns the filters whose result doesn't depend on other tasks.
func fixedFilters(r Request) []filter {
	fs := []filter{available}
	if r.Tolerant {
		fs[0] = isUp
	}
	fs = append(fs, runtimeFilter(r.Spec.GetRuntime()), agentFilter(r))
	if len(spec.StoredImages(r.Spec)) > 0 {
		fs = append(fs, platformFilter(r.Spec))
	}
	if spec.HasNetworkCheck(r.Spec) {
		fs = append(fs, isolationFilter)
	}
	if r.Networked {
		fs = append(fs, planeFilter)
	}
	for _, name := range r.External {
		fs = append(fs, func(c *candidate) *api.Phrase {
			if !spec.HasNetwork(c.Node, name) {
				return phrase.HasNoNetwork(name)
			}
			return nil
		})
	}
	for _, name := range r.Volumes {
		fs = append(fs, func(c *candidate) *api.Phrase {
			if !spec.HasVolume(c.Node, name) {
				return phrase.HasNoVolume(name)
			}
			return nil
		})
	}
	if r.Unfit != nil {
		fs = append(fs, func(c *candidate) *api.Phrase { return r.Unfit(c.Id) })
	}
	if p := r.Service.Spec.GetPlacement(); p != nil {
		for _, text := range p.Constraints {
			c, err := spec.ParseConstraint(text)
			fs = append(fs, func(n *candidate) *api.Phrase {
				if err != nil || !c.Holds(n.Node) {
					return phrase.FailsConstraint(text)
				}
				return nil
			})
		}
	}
	return fs
}

// roomFilters returns the filters that compare a request with the free room of a node.
func roomFilters(r Request) []filter {
	var fs []filter
	if most := int(r.Service.Spec.GetPlacement().GetMaxPerNode()); most > 0 {
		fs = append(fs, func(c *candidate) *api.Phrase {
			if c.mine-r.insteadOn(c) >= most {
				return phrase.HasMaxPerNode(most)
			}
			return nil
		})
	}
	return append(fs, resourceFilter(r), portFilter(r))
}

// IsOut reports whether a node is unfit for a request in a way that it also is while it boots: it is down, or the
// runtime or the data plane doesn't work.
func IsOut(n *api.Node, r Request) bool {
	filters := []filter{isUp, runtimeFilter(r.Spec.GetRuntime())}
	if r.Networked {
		filters = append(filters, planeFilter)
	}
	return explain(filters, &candidate{Node: n}) != nil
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
	case c.Availability == "drain":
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

// insteadOn returns 1 if the task that a request replaces is on c, else 0.
func (r Request) insteadOn(c *candidate) int {
	if r.Instead != nil && r.Instead.NodeId == c.Id {
		return 1
	}
	return 0
}

func resourceFilter(request Request) filter {
	cpus, memory := spec.Reserved(request.Spec)
	oldCPUs, oldMemory := spec.Reserved(request.InsteadSpec)
	gpus, any := spec.GPUs(request.Spec)
	oldGPUs, _ := spec.GPUs(request.InsteadSpec)
	return func(c *candidate) *api.Phrase {
		n := int64(request.insteadOn(c))
		if cpus > 0 && c.cpus-n*oldCPUs+cpus > c.Facts.GetCpusMilli() {
			return phrase.LacksCPUs(float64(cpus) / 1000)
		}
		if memory > 0 && c.memory-n*oldMemory+memory > c.Facts.GetMemory() {
			return phrase.LacksMemory(bytesize.Format(memory))
		}
		if !any {
			return nil
		}
		return lacksGPUs(c, gpus, int(n)*oldGPUs)
	}
}

// lacksGPUs returns why a node has too few GPUs for a task that needs some, once others are released there, or nil.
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
				if o.task == r.Instead.GetId() && r.Instead != nil {
					continue
				}
				if p.HostIp == "" || o.ip == "" || p.HostIp == o.ip {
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

// pinned returns the reason if the only allowed node doesn't fit.
func pinned(r Request, n *candidate, why *api.Phrase) *api.Phrase {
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
