package swarm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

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
		job.take("MaxConcurrent")
		if n := int(job.number("TotalCompletions")); n != 1 {
			set(deploy, "replicas", n)
		}
	}
	m.take("Global")
	m.take("GlobalJob")
}

func (x *converter) placement(p object, deploy map[string]any) {
	out := map[string]any{}
	constraints := p.texts("Constraints")
	set(out, "constraints", constraints)
	for _, text := range constraints {
		x.recordNodeLabels(text.(string))
	}
	p.take("Platforms") // of the image: its registry says so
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
	name := strings.TrimSpace(strings.FieldsFunc(rest, func(r rune) bool { return strings.ContainsRune("=! ", r) })[0])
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
		o, some := r.below(docker), map[string]any{}
		if n := o.number("NanoCPUs"); n > 0 {
			some["cpus"] = strconv.FormatFloat(n/1e9, 'f', -1, 64)
		}
		set(some, "memory", int(o.number("MemoryBytes")))
		set(some, "pids", int(o.number("Pids")))
		set(some, "generic_resources", o.list("GenericResources"))
		set(out, compose, some)
	}
	set(deploy, "resources", out)
}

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
	n, some := r.take("Parallelism").(float64)
	if some && n != 1 {
		out["parallelism"] = strconv.Itoa(int(n))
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
	chosen := map[string]float64{}
	for _, x := range field[[]any](service, "Endpoint", "Ports") {
		m, _ := x.(map[string]any)
		p := newObject(m)
		chosen[p.textUnless("tcp", "Protocol")+strconv.Itoa(int(p.number("TargetPort")))] = p.number("PublishedPort")
	}
	var all []any
	for _, p := range endpoint.each("Ports") {
		target := int(p.number("TargetPort"))
		transport := p.textUnless("tcp", "Protocol")
		published := cmp.Or(p.number("PublishedPort"), chosen[transport+strconv.Itoa(target)])
		one := map[string]any{"target": target}
		set(one, "published", strconv.Itoa(int(published)))
		set(one, "protocol", transport)
		where := p.textUnless("ingress", "PublishMode")
		set(one, "mode", where)
		p.take("Name")
		all = append(all, one)
		if where == "" {
			info.Ports = append(info.Ports, int(published))
		} else {
			info.Own = append(info.Own, int(published))
		}
	}
	set(out, "ports", all)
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

// nodeWithData returns the node of a service's only task if it has a volume there. Other nodes may have one of that
// name from before the task moved.
func (x *converter) nodeWithData(service map[string]any, info Service) string {
	if !info.hasLocalData || len(x.all.Nodes) < 2 {
		return ""
	}
	if nodes := x.nodes(service); len(nodes) == 1 {
		return nodes[0]
	}
	return ""
}
