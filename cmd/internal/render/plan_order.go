package render

import (
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// orderReason returns why a service is updated stop-first, `stop-first since it writes to volume "data"`, or "" if the
// playbook says so itself.
func orderReason(s *api.StackSpec, service string) string {
	_, name := spec.SplitServiceID(service)
	svc := spec.Find(s.GetServices(), name)
	if svc.GetUpdate().GetOrder() != api.OrderStopFirst {
		return ""
	}
	why := exclusiveUse(s, svc)
	if why == "" && len(svc.Task.HostPorts) > 0 {
		why = "it listens on fixed ports of its host"
	}
	if why == "" {
		return ""
	}
	return "stop-first since " + spec.Shown(why)
}

// exclusiveUse is like spec.Exclusive, but doesn't claim that tasks write to the folders of a Compose project. Those
// are often only writable because their mounts lack :ro.
func exclusiveUse(stack *api.StackSpec, svc *api.ServiceSpec) string {
	rest := &api.TaskSpec{Devices: svc.Task.Devices}
	var folders []string
	for _, m := range svc.Task.Mounts {
		if spec.IsExclusive(m) && spec.ProjectVolume(stack, svc, m) != nil {
			folders = append(folders, m.Target)
		} else {
			rest.Mounts = append(rest.Mounts, m)
		}
	}
	if why := spec.WhyExclusive(rest); why != "" || len(folders) == 0 {
		return why
	}
	return "it may keep data in " + strings.Join(folders, " or ")
}
