package load

import (
	"maps"
	"slices"

	"orch/engine/api"
)

// HostMeasures are the quantities in the history of a node.
type HostMeasures struct {
	CPUs, Memory Resource
	Disks        []Resource // sorted by path
}

// Resource is the use of something that a host has a fixed amount of: CPUs, or bytes.
type Resource struct {
	Measure
	Path  string  // of a disk
	Total float64 // in the newest step that has it

	seconds, weighted float64 // the recorded time, and the sum of the means weighted by it
}

func (r *Resource) add(p *api.HostPoint, mean, peak, total float64) {
	r.set(p.Step, mean, peak)
	r.setLimit(p.Step, total)
	r.Total = total
	r.seconds += float64(p.Seconds)
	r.weighted += mean * float64(p.Seconds)
	r.Mean = r.weighted / r.seconds
}

// MeasuresOfHost returns the quantities of a node in a history of so many steps.
func MeasuresOfHost(h *api.HostHistory, steps uint32) HostMeasures {
	all := HostMeasures{CPUs: Resource{Measure: newMeasure(steps)}, Memory: Resource{Measure: newMeasure(steps)}}
	disks := map[string]*Resource{}
	for _, p := range h.Points {
		all.CPUs.add(p, float64(p.Cpus), float64(p.CpusPeak), float64(p.CpusTotal))
		all.Memory.add(p, float64(p.Memory), float64(p.MemoryPeak), float64(p.MemoryTotal))
		for _, d := range p.Disks {
			if disks[d.Path] == nil {
				disks[d.Path] = &Resource{Measure: newMeasure(steps), Path: d.Path}
			}
			disks[d.Path].add(p, float64(d.Used), float64(d.UsedPeak), float64(d.Total))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(disks)) {
		all.Disks = append(all.Disks, *disks[path])
	}
	return all
}
