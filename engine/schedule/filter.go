package schedule

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// filter returns why a node doesn't fit, or "". The text follows a count, as in
// "2 nodes lack memory", and has the form "singular|plural".
type filter func(*candidate) string

// explain returns the reason of the first filter that a node fails, or "".
func explain(filters []filter, c *candidate) string {
	for _, f := range filters {
		if why := f(c); why != "" {
			return why
		}
	}
	return ""
}

func filtersFor(r Request) []filter { return append(fixedFilters(r), roomFilters(r)...) }

// fixedFilters returns the filters whose result doesn't depend on other tasks.
func fixedFilters(r Request) []filter {
	fs := []filter{available}
	fs = append(fs, runtimeFilter(r.Spec.GetRuntime()))
	if len(r.Spec.GetSidecars()) > 0 {
		fs = append(fs, featureFilter((*api.RuntimeFacts).GetSidecars, "sidecars"))
	}
	if spec.Unchecked(r.Spec) {
		fs = append(fs, featureFilter((*api.RuntimeFacts).GetImageHealth, "health.none()"))
	}
	if spec.HostSettings(r.Spec) {
		fs = append(fs, featureFilter((*api.RuntimeFacts).GetHostSettings,
			"extra_hosts, group_add, pid, ipc and the mode of tmpfs"))
	}
	if spec.NeedsReloads(r.Spec) {
		fs = append(fs, featureFilter((*api.RuntimeFacts).GetReloads, "on_change, dns, dns_search and stdin"))
	}
	if r.Networked {
		fs = append(fs, planeFilter)
	}
	for _, name := range r.External {
		fs = append(fs, func(c *candidate) string {
			if !spec.HasNetwork(c.Node, name) {
				return fmt.Sprintf("has no network %q|have no network %q", name, name)
			}
			return ""
		})
	}
	for _, name := range r.Volumes {
		fs = append(fs, func(c *candidate) string {
			if !spec.HasVolume(c.Node, name) {
				return fmt.Sprintf("has no volume %q|have no volume %q", name, name)
			}
			return ""
		})
	}
	if p := r.Service.Spec.GetPlacement(); p != nil {
		for _, text := range p.Constraints {
			c, err := spec.ParseConstraint(text)
			fs = append(fs, func(n *candidate) string {
				if err != nil || !c.Holds(n.Node) {
					return fmt.Sprintf("fails %q|fail %q", text, text)
				}
				return ""
			})
		}
	}
	return fs
}

// roomFilters returns the filters that compare a request with the free room of a node.
func roomFilters(r Request) []filter {
	var fs []filter
	if most := int(r.Service.Spec.GetPlacement().GetMaxPerNode()); most > 0 {
		fs = append(fs, func(c *candidate) string {
			if c.mine-r.insteadOn(c) >= most {
				return fmt.Sprintf("has %d of it already (max_per_node)|have %d of it already (max_per_node)",
					most, most)
			}
			return ""
		})
	}
	return append(fs, resourceFilter(r), portFilter(r))
}

func available(c *candidate) string {
	switch {
	case c.Status != api.NodeUp:
		return "is down|are down"
	case c.Availability == "drain":
		return "is drained|are drained"
	case c.Availability == api.NodePause:
		return "is paused|are paused"
	}
	return ""
}

func runtimeFilter(name string) filter {
	return func(c *candidate) string {
		i := slices.IndexFunc(c.Facts.GetRuntimes(), func(r *api.RuntimeFacts) bool { return r.Name == name })
		switch {
		case i < 0:
			return fmt.Sprintf("has no runtime %q|have no runtime %q", name, name)
		case c.Facts.Runtimes[i].Error != "":
			why := c.Facts.Runtimes[i].Error
			return fmt.Sprintf("can't use runtime %q (%s)|can't use runtime %q (%s)", name, why, name, why)
		}
		return ""
	}
}

// featureFilter rejects nodes whose agent is too old to have a feature, and would ignore its settings.
func featureFilter(has func(*api.RuntimeFacts) bool, feature string) filter {
	return func(c *candidate) string {
		if slices.ContainsFunc(c.Facts.GetRuntimes(), has) {
			return ""
		}
		return "has an older orch, without " + feature + "|have an older orch, without " + feature
	}
}

// planeFilter rejects nodes without a data plane, unless the cluster has only one node.
func planeFilter(c *candidate) string {
	why := c.Facts.GetPlane().GetError()
	if why == "" || c.alone {
		return ""
	}
	return fmt.Sprintf("isn't reached by networks across hosts (%s)|aren't reached by networks across hosts (%s)",
		why, why)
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
	return func(c *candidate) string {
		n := int64(request.insteadOn(c))
		if cpus > 0 && c.cpus-n*oldCPUs+cpus > c.Facts.GetCpusMilli() {
			need := fmt.Sprintf(" cpus (need %g)", float64(cpus)/1000)
			return "lacks" + need + "|lack" + need
		}
		if memory > 0 && c.memory-n*oldMemory+memory > c.Facts.GetMemory() {
			need := fmt.Sprintf(" memory (need %s)", size(memory))
			return "lacks" + need + "|lack" + need
		}
		if !any {
			return ""
		}
		return lacksGPUs(c, gpus, int(n)*oldGPUs)
	}
}

// lacksGPUs returns why a node has too few GPUs for a task that needs some, once others are released there, or "".
func lacksGPUs(c *candidate, need, released int) string {
	switch has := int(c.Facts.GetGpus()); {
	case c.Facts == nil, c.Facts.Gpus == nil: // it isn't known
		return ""
	case has == 0:
		return "has no GPU|have no GPU"
	case need > 0 && c.gpus-released+need > has:
		return fmt.Sprintf("lacks GPUs (need %d)|lack GPUs (need %d)", need, need)
	}
	return ""
}

func portFilter(r Request) filter {
	return func(c *candidate) string {
		for _, p := range r.Spec.GetHostPorts() {
			for _, o := range c.ports[portKey(p)] {
				if o.task == r.Instead.GetId() && r.Instead != nil {
					continue
				}
				if p.HostIp == "" || o.ip == "" || p.HostIp == o.ip {
					text := fmt.Sprintf(" port %s taken by %s", portKey(p), o.task)
					return "has" + text + "|have" + text
				}
			}
		}
		return ""
	}
}

func portKey(p *api.HostPort) string {
	if p.Protocol == api.ProtocolUDP {
		return fmt.Sprintf("%d/udp", p.Port)
	}
	return fmt.Sprintf("%d/tcp", p.Port)
}

func size(bytes int64) string {
	for _, u := range []struct {
		name string
		n    int64
	}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if bytes >= u.n {
			return fmt.Sprintf("%.4g %s", float64(bytes)/float64(u.n), u.name)
		}
	}
	return fmt.Sprintf("%d B", bytes)
}

// pinned returns the reason if the only allowed node doesn't fit.
func pinned(r Request, n *candidate, why string) string {
	one, _, _ := strings.Cut(why, "|")
	where := ""
	if r.PinWhy != "" {
		where = ", where " + r.PinWhy + " is,"
	}
	return fmt.Sprintf("node %q%s %s", n.Name, where, one)
}

// refusals counts nodes by the reason why they don't fit.
type refusals map[string]int

func (r refusals) add(why string) { r[why]++ }

func (r refusals) text(nodes int) string {
	if nodes == 0 {
		return "the cluster has no nodes yet"
	}
	whys := make([]string, 0, len(r))
	for why := range r {
		whys = append(whys, why)
	}
	slices.SortFunc(whys, func(a, b string) int {
		if r[a] != r[b] {
			return r[b] - r[a]
		}
		return strings.Compare(a, b)
	})
	for i, why := range whys {
		one, many, _ := strings.Cut(why, "|")
		if r[why] == 1 {
			whys[i] = "1 node " + one
		} else {
			whys[i] = fmt.Sprintf("%d nodes %s", r[why], many)
		}
	}
	return "no node fits: " + strings.Join(whys, ", ")
}
