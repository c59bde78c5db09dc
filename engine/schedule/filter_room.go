package schedule

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
	"orch/internal/bytesize"
)

// roomFilters returns the filters that compare a request with the free room of a node.
func roomFilters(r Request) []filter {
	var filters []filter
	if limit := int(r.Service.Spec.GetPlacement().GetMaxPerNode()); limit > 0 {
		filters = append(filters, func(c *candidate) *api.Phrase {
			staying := c.serviceTasks
			if r.Predecessor.freesRoomOn(c) {
				staying--
			}
			if staying >= limit {
				return phrase.HasMaxPerNode(limit)
			}
			return nil
		})
	}
	resources := resourceFilter(r)
	ports := portFilter(r)
	return append(filters, resources, ports, keptRoomFilter(r, resources, ports))
}

func resourceFilter(request Request) filter {
	cpus, memory := spec.Reserved(request.Spec)
	oldCPUs, oldMemory := spec.Reserved(request.Predecessor.Spec)
	gpus, usesGPUs := spec.GPUs(request.Spec)
	oldGPUs, _ := spec.GPUs(request.Predecessor.Spec)
	return func(c *candidate) *api.Phrase {
		freeCPUs := c.Facts.GetCpusMilli() - c.cpus
		freeMemory := c.Facts.GetMemory() - c.memory
		releasedGPUs := 0
		if request.Predecessor.freesRoomOn(c) {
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
				if r.Predecessor.Room == RoomFree && o.task == r.Predecessor.Task.Id {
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
