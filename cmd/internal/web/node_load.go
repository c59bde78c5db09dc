package web

import (
	"fmt"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/load"
)

// usageLife is how long the load of nodes is shown if they can't be asked again.
const usageLife = 30 * time.Second

// nodeLoads is what the nodes use, by name. It lacks those that didn't answer.
type nodeLoads map[string]*load.Node

// used returns what the nodes use. Until they have answered twice, the CPU is that of the last quarter minute.
func (s *clusterState) used() nodeLoads {
	all := nodeLoads{}
	if s.at.Sub(s.usageAt) > usageLife {
		return all
	}
	if s.previousUsage != nil {
		for _, n := range load.Between(s.previousUsage, s.usage).Nodes {
			all[n.Node] = n
		}
		return all
	}
	for name, n := range s.usage.GetNodes() {
		x := &load.Node{
			Node: name, CPUs: n.Cpus, Memory: n.MemoryUsed, MemoryTotal: n.MemoryTotal, Disk: n.DiskUsed,
			DiskTotal: n.DiskTotal,
		}
		if cpus := s.history.GetNodes()[name].GetHistory().GetCpus(); len(cpus) > 0 {
			x.CPU = 100 * float64(cpus[len(cpus)-1]) / float64(max(n.Cpus, 1))
		}
		all[name] = x
	}
	return all
}

// total returns what all nodes use together, or nil if that isn't known of any.
func (l nodeLoads) total() *load.Node {
	if len(l) == 0 {
		return nil
	}
	sum := &load.Node{}
	for _, n := range l {
		sum.CPU += n.CPU * float64(n.CPUs)
		sum.CPUs += n.CPUs
		sum.Memory += n.Memory
		sum.MemoryTotal += n.MemoryTotal
		sum.Disk += n.Disk
		sum.DiskTotal += n.DiskTotal
	}
	sum.CPU /= float64(max(sum.CPUs, 1))
	return sum
}

// loadFacts returns CPU, memory and disk as bars with their totals. Their values are empty if n is nil.
func loadFacts(n *load.Node) []fact {
	if n == nil {
		return []fact{{Label: "CPU now"}, {Label: "Memory"}, {Label: "Disk"}}
	}
	bytes := func(part, total uint64) cell {
		size, unit := float64(1<<30), "GiB"
		if total >= 1<<40 {
			size, unit = 1<<40, "TiB"
		}
		text := fmt.Sprintf("%.1f of %.1f %s", float64(part)/size, float64(total)/size, unit)
		return cell{Bar: &bar{Part: float64(part), Total: float64(total), Text: text}}
	}
	cpu := &bar{Part: n.CPU, Total: 100, Text: fmt.Sprintf("%.0f%% of %s", n.CPU, cli.Counted(int(n.CPUs), "CPU"))}
	return []fact{
		{"CPU now", cell{Bar: cpu}},
		{"Memory", bytes(n.Memory, n.MemoryTotal)}, {"Disk", bytes(n.Disk, n.DiskTotal)},
	}
}
