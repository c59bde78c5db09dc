package web

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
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
		for _, d := range n.Disks {
			x.Disks = append(x.Disks, load.Disk{Path: d.Path, Used: d.Used, Total: d.Total})
		}
		if cpus := s.history.GetNodes()[name].GetHistory().GetCpus(); len(cpus) > 0 {
			x.CPU = 100 * float64(cpus[len(cpus)-1]) / float64(max(n.Cpus, 1))
		}
		all[name] = x
	}
	return all
}

// facts returns the CPU and memory of all nodes together, and the fullest of their disks. A sum of disks would hide
// that one is full, and the room on the others doesn't help it.
func (l nodeLoads) facts() []fact {
	if len(l) == 0 {
		return loadFacts(nil)
	}
	sum := &load.Node{}
	var fullest load.Disk
	var place string
	for _, name := range slices.Sorted(maps.Keys(l)) {
		n := l[name]
		sum.CPU += n.CPU * float64(n.CPUs)
		sum.CPUs += n.CPUs
		sum.Memory += n.Memory
		sum.MemoryTotal += n.MemoryTotal
		if disk := fullestDisk(n); place == "" || usedShare(disk) > usedShare(fullest) {
			fullest = disk
			place = "node " + name + ": " + disk.Path
		}
	}
	sum.CPU /= float64(max(sum.CPUs, 1))
	disk := bytesBar(fullest.Used, fullest.Total)
	disk.Note = place
	return []fact{{"CPU now", cpuBar(sum)}, {"Memory", bytesBar(sum.Memory, sum.MemoryTotal)}, {"Fullest disk", disk}}
}

// loadFacts returns a node's CPU, memory and fullest disk as bars. Their values are empty if n is nil.
func loadFacts(n *load.Node) []fact {
	if n == nil {
		return []fact{{Label: "CPU now"}, {Label: "Memory"}, {Label: "Disk"}}
	}
	fullest := fullestDisk(n)
	disk := bytesBar(fullest.Used, fullest.Total)
	if len(n.Disks) > 1 {
		disk.Note = "fullest: " + fullest.Path
	}
	return []fact{{"CPU now", cpuBar(n)}, {"Memory", bytesBar(n.Memory, n.MemoryTotal)}, {"Disk", disk}}
}

// fullestDisk returns the disk of a node that has the largest share in use.
func fullestDisk(n *load.Node) load.Disk {
	if len(n.Disks) == 0 { // its agent is older, or has just started
		return load.Disk{Path: "data folder", Used: n.Disk, Total: n.DiskTotal}
	}
	return slices.MaxFunc(n.Disks, func(a, b load.Disk) int { return cmp.Compare(usedShare(a), usedShare(b)) })
}

func usedShare(d load.Disk) float64 { return float64(d.Used) / float64(max(d.Total, 1)) }

func cpuBar(n *load.Node) cell {
	text := fmt.Sprintf("%.0f%% of %s", n.CPU, cli.Counted(int(n.CPUs), "CPU"))
	return cell{Bar: &bar{Part: n.CPU, Total: 100, Text: text}}
}

func bytesBar(part, total uint64) cell {
	size, unit := float64(1<<30), "GiB"
	switch {
	case total >= 1<<40:
		size, unit = 1<<40, "TiB"
	case total > 0 && total < 1<<30: // a volume's disk may be this small
		size, unit = 1<<20, "MiB"
	}
	text := fmt.Sprintf("%.1f of %.1f %s", float64(part)/size, float64(total)/size, unit)
	return cell{Bar: &bar{Part: float64(part), Total: float64(total), Text: text}}
}
