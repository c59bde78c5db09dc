package swarm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// mode converts a service's mode, which has one of four keys. The values of the global ones are empty.
func mode(m object, deploy map[string]any) {
	if _, global := m.rest["Global"]; global {
		deploy["mode"] = "global"
	}
	if _, global := m.rest["GlobalJob"]; global {
		deploy["mode"] = "global-job"
	}
	if n, replicated := m.below("Replicated").take("Replicas").(float64); replicated && n != 1 {
		deploy["replicas"] = int(n)
	}
	if _, is := m.rest["ReplicatedJob"]; is {
		deploy["mode"] = "replicated-job"
		job := m.below("ReplicatedJob")
		job.ignore("MaxConcurrent") // Compose only has one number for a job
		if n := int(job.number("TotalCompletions")); n != 1 {
			set(deploy, "replicas", n)
		}
	}
	m.ignore("Global", "GlobalJob")
}

func (x *converter) placement(p object, deploy map[string]any) {
	out := map[string]any{}
	constraints := p.texts("Constraints")
	set(out, "constraints", constraints)
	for _, text := range constraints {
		x.recordNodeLabels(text.(string))
	}
	p.ignore("Platforms") // Docker has copied them from the image's manifest
	var spread []any
	for _, s := range p.each("Preferences") {
		by := s.below("Spread").text("SpreadDescriptor")
		spread = append(spread, map[string]any{"spread": by})
		x.recordNodeLabels(by)
	}
	set(out, "preferences", spread)
	set(out, "max_replicas_per_node", int(p.number("MaxReplicas")))
	set(deploy, "placement", out)
}

// recordNodeLabels notes the values that the nodes have for a label in a constraint or a preference.
func (x *converter) recordNodeLabels(expression string) {
	_, rest, found := strings.Cut(expression, "node.labels.")
	if !found {
		return
	}
	operands := strings.FieldsFunc(rest, func(r rune) bool { return strings.ContainsRune("=! ", r) })
	if len(operands) == 0 {
		return // it names no label
	}
	name := strings.TrimSpace(operands[0])
	for _, n := range x.all.Nodes {
		value, has := field[any](n, "Spec", "Labels", name).(string)
		l := NodeLabel{field[string](n, "Description", "Hostname"), name, value}
		if has && !slices.Contains(x.Labels, l) {
			x.Labels = append(x.Labels, l)
		}
	}
}

func resources(r object, deploy map[string]any) {
	out := map[string]any{}
	for compose, docker := range map[string]string{"limits": "Limits", "reservations": "Reservations"} {
		o := r.below(docker)
		amounts := map[string]any{}
		if n := o.number("NanoCPUs"); n > 0 {
			amounts["cpus"] = strconv.FormatFloat(n/1e9, 'f', -1, 64)
		}
		set(amounts, "memory", int(o.number("MemoryBytes")))
		set(amounts, "pids", int(o.number("Pids")))
		set(amounts, "generic_resources", o.list("GenericResources"))
		set(out, compose, amounts)
	}
	set(deploy, "resources", out)
}

// restart converts a restart policy without the Swarm's defaults.
func restart(r object, deploy map[string]any) {
	out := map[string]any{}
	set(out, "condition", r.textUnless("any", "Condition"))
	set(out, "delay", r.duration("Delay", 5*time.Second))
	set(out, "max_attempts", int(r.number("MaxAttempts")))
	set(out, "window", r.duration("Window", 0))
	set(deploy, "restart_policy", out)
}

// rollout converts an update or rollback policy without the Swarm's defaults.
func rollout(r object) map[string]any {
	out := map[string]any{}
	n, isSet := r.take("Parallelism").(float64)
	if isSet && n != 1 {
		out["parallelism"] = strconv.Itoa(int(n)) // as a string, because set would drop 0, which means all at once
	}
	set(out, "delay", r.duration("Delay", 0))
	set(out, "monitor", r.duration("Monitor", 5*time.Second))
	set(out, "max_failure_ratio", r.number("MaxFailureRatio"))
	set(out, "failure_action", r.textUnless("pause", "FailureAction"))
	set(out, "order", r.textUnless("stop-first", "Order"))
	return out
}

// ports converts published ports. Where the Swarm chose the number, it stays.
func (x *converter) ports(service map[string]any, endpoint object, out map[string]any, info *Service) {
	chosen := publishedPorts(service)
	var all []any
	for _, p := range endpoint.each("Ports") {
		target := int(p.number("TargetPort"))
		transport := p.textUnless("tcp", "Protocol")
		published := cmp.Or(p.number("PublishedPort"), chosen[portKey{transport, target}])
		one := map[string]any{"target": target}
		set(one, "published", strconv.Itoa(int(published)))
		set(one, "protocol", transport)
		where := p.textUnless("ingress", "PublishMode")
		set(one, "mode", where)
		p.ignore("Name")
		all = append(all, one)
		if where == "" { // the default mode publishes it on all nodes
			info.Ports = append(info.Ports, int(published))
		} else {
			info.HostPorts = append(info.HostPorts, int(published))
		}
	}
	set(out, "ports", all)
}

// portKey identifies a port of a service. Its transport is "" for TCP.
type portKey struct {
	transport string
	target    int
}

// publishedPorts returns the numbers that a service's ports really have, including those that the Swarm has chosen.
func publishedPorts(service map[string]any) map[portKey]float64 {
	published := map[portKey]float64{}
	for _, p := range newObject(service).below("Endpoint").each("Ports") {
		key := portKey{p.textUnless("tcp", "Protocol"), int(p.number("TargetPort"))}
		published[key] = p.number("PublishedPort")
	}
	return published
}

// anyNodeOf returns the node of a running task of a service, or "".
func (x *converter) anyNodeOf(service string) string {
	for _, s := range x.all.Services {
		if nameOf(s) == service {
			if nodes := x.nodes(s); len(nodes) > 0 {
				return nodes[0]
			}
		}
	}
	return ""
}

// tasks returns the running tasks of a service.
func (x *converter) tasks(service map[string]any) (all []map[string]any) {
	for _, t := range x.all.Tasks {
		if status, _ := t["Status"].(map[string]any); t["ServiceID"] == service["ID"] && status["State"] == "running" {
			all = append(all, t)
		}
	}
	return all
}

// nodes returns the nodes on which a service's tasks run.
func (x *converter) nodes(service map[string]any) (names []string) {
	for _, t := range x.tasks(service) {
		for _, n := range x.all.Nodes {
			if n["ID"] == t["NodeID"] {
				names = append(names, field[string](n, "Description", "Hostname"))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// nodeWithData returns the node to pin a service to: the one on which all its tasks run, if they write to a local
// volume. Other nodes may have an outdated volume of the same name from before a task moved. It returns "" if there is
// no such node, or no other.
func (x *converter) nodeWithData(service map[string]any, info Service) string {
	if !info.hasLocalData || len(x.all.Nodes) < 2 {
		return ""
	}
	if nodes := x.nodes(service); len(nodes) == 1 {
		return nodes[0]
	}
	return ""
}
