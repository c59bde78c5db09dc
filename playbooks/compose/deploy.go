package compose

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// deploy reads deploy, whose parts are arguments of their own in orch.
func (im *importer) deploy(s *service, at []string, v any) {
	for key, v := range im.each(at, v) {
		here := below(at, key)
		switch key {
		case "mode":
			im.deployMode(s, here, im.fixed(here, v))
		case "replicas":
			if s.job {
				s.args["completions"] = im.int(here, v)
			} else {
				s.args["replicas"] = im.int(here, v)
			}
		case "labels":
			s.labels = append(s.labels, im.pairs(here, v)...)
		case "placement":
			im.placement(s, here, v)
		case "restart_policy":
			im.restartPolicy(s, here, v)
		case "update_config", "rollback_config":
			if !s.job {
				s.args[strings.TrimSuffix(key, "_config")] = im.rollout(here, v)
			}
		case "resources":
			for key, v := range im.each(here, v) {
				for name, v := range im.each(below(here, key), v) {
					im.resources(s, key+"."+name, below(below(here, key), name), v)
				}
			}
		default:
			im.forgotten(here, v)
		}
	}
	if s.args["mode"] != nil {
		delete(s.args, "replicas")
	}
}

func (im *importer) deployMode(s *service, at []string, name string) {
	switch name {
	case "global":
		s.args["mode"] = text("global")
	case "replicated", "replicated-job":
	default:
		im.todo(at, "orch has no mode %q", name)
	}
}

func (im *importer) placement(s *service, at []string, v any) {
	for key, v := range im.each(at, v) {
		here := below(at, key)
		switch key {
		case "constraints":
			for _, x := range listOf(v) {
				c := im.fixed(here, x)
				c = strings.NewReplacer("node.platform.", "node.", "engine.labels.", "node.labels.").Replace(c)
				c = compare.ReplaceAllString(c, " $1 ")
				s.lists["constraints"] = append(s.lists["constraints"], part{value: text(c), at: im.place(here)})
			}
		case "preferences":
			for _, x := range listOf(v) {
				for key, v := range im.each(here, x) {
					spread := strings.ReplaceAll(im.fixed(below(here, key), v), "engine.labels.", "node.labels.")
					s.lists["spread"] = append(s.lists["spread"], part{value: text(spread), at: im.place(here)})
				}
			}
		case "max_replicas_per_node":
			s.args["max_per_node"] = im.int(here, v)
		default:
			im.forgotten(here, v)
		}
	}
}

var compare = regexp.MustCompile(`\s*(==|!=)\s*`)

func (im *importer) restartPolicy(s *service, at []string, v any) {
	if s.job {
		return // retries are those of restart
	}
	r := fn("restart")
	for key, v := range im.each(at, v) {
		here := below(at, key)
		switch key {
		case "condition":
			// Compose also takes the values of restart here: mapRestartPolicyCondition in pkg/compose/create.go.
			if c := im.fixed(here, v); c != "any" && c != "always" && c != "unless-stopped" {
				if c == "no" {
					c = "none"
				}
				r.parts = append([]part{{value: text(c)}}, r.parts...)
			}
		case "max_attempts":
			if n := im.int(here, v); n != word("0") {
				r.with(key, n)
			}
		case "delay", "window":
			value := im.duration(here, v)
			if d, err := time.ParseDuration(im.withDefaults(value)); err != nil || d > 0 {
				r.with(key, value)
			}
			if d, err := time.ParseDuration(im.withDefaults(value)); key == "delay" && err == nil && d > time.Minute {
				r.with("max_delay", value)
			}
		default:
			im.forgotten(here, v)
		}
	}
	if len(r.parts) > 0 {
		s.args["restart"] = r
	}
}

// withDefaults returns the text of a node, with defaults instead of variables.
func (im *importer) withDefaults(n node) string {
	t, _ := n.(text)
	return im.valueOf(t)
}

func (im *importer) rollout(at []string, v any) node {
	r := fn("rollout")
	for key, v := range im.each(at, v) {
		here := below(at, key)
		switch key {
		case "parallelism":
			n := im.int(here, v)
			if n == word("0") {
				n = text("100%")
			}
			r.with(key, n)
		case "delay", "monitor":
			r.with(key, im.duration(here, v))
		case "max_failure_ratio":
			r.with(key, im.float(here, v))
		case "order":
			r.with(key, scalar(v))
		case "failure_action":
			r.with("on_failure", scalar(v))
		default:
			im.forgotten(here, v)
		}
	}
	if len(r.parts) == 0 {
		return nil
	}
	return r
}

// limits are the arguments of resources(), in their order.
var limits = []string{"cpus", "memory", "cpus_limit", "memory_limit", "pids"}

// resources adds what deploy.resources and the older keys say to one resources().
func (im *importer) resources(s *service, key string, at []string, v any) {
	name := map[string]string{
		"cpus": "cpus_limit", "cpu_count": "cpus_limit", "limits.cpus": "cpus_limit", "reservations.cpus": "cpus",
		"mem_limit": "memory_limit", "limits.memory": "memory_limit",
		"mem_reservation": "memory", "reservations.memory": "memory",
		"pids_limit": "pids", "limits.pids": "pids",
	}[key]
	var value node
	switch name {
	case "":
		if key == "reservations.devices" {
			im.gpus(s, at, v)
		} else {
			im.forgotten(at, v)
		}
		return
	case "cpus", "cpus_limit":
		value = im.cpus(at, v)
	case "pids":
		if value = im.int(at, v); value == word("-1") || value == word("0") {
			return
		}
	default:
		value = im.size(at, v)
	}
	if value == nil {
		return
	}
	old, _ := s.args["resources"].(*call)
	given := map[string]node{name: value}
	if old != nil {
		for _, p := range old.parts {
			if p.name != name {
				given[p.name] = p.value
			}
		}
	}
	r := fn("resources")
	for _, name := range limits {
		r.with(name, given[name])
	}
	s.args["resources"] = r
}

// cpuQuota reads the microseconds of CPU time that a service gets in each cpu_period, which are 100,000 by default.
func (im *importer) cpuQuota(s *service, at []string, v any) {
	quota, err := strconv.ParseFloat(im.fixed(at, v), 64)
	period, err2 := strconv.ParseFloat(cmp.Or(im.fixed(below(s.path, "cpu_period"), s.node["cpu_period"]), "0"), 64)
	switch {
	case err != nil || err2 != nil:
		im.problem(at, "%s: cpu_quota and cpu_period must be numbers of microseconds", s.name)
	case quota > 0:
		im.resources(s, "cpus", at, max(math.Floor(quota*1000/cmp.Or(period, 100_000)), 1)/1000)
	}
}

// gpus reads gpus, and the devices that deploy reserves.
func (im *importer) gpus(s *service, at []string, v any) {
	if t, ok := v.(text); ok {
		s.args["gpus"] = t
		return
	}
	for _, x := range listOf(v) {
		var count node = text("all")
		if c := mapOf(x)["capabilities"]; c != nil && !strings.Contains(fmt.Sprint(c), "gpu") {
			im.todo(at, "only GPUs can be reserved, not devices with %v: list them under `devices:`", c)
			continue
		}
		for key, v := range im.each(at, x) {
			if key == "count" && scalar(v) != "all" && scalar(v) != "-1" {
				count = im.int(below(at, key), v)
			}
		}
		s.args["gpus"] = count
	}
}

func (im *importer) ulimits(at []string, v any) node {
	var d dict
	m, _ := v.(map[string]any)
	for _, name := range im.sorted(at, m) {
		here := below(at, name)
		var value node
		if both, ok := m[name].(map[string]any); ok {
			limit := map[string]string{}
			for key, v := range im.each(here, both) {
				limit[key] = im.fixed(below(here, key), v)
			}
			value = text(strings.TrimSuffix(cmp.Or(limit["soft"], limit["hard"])+":"+limit["hard"], ":"))
		} else {
			value = im.int(here, m[name])
		}
		d = append(d, part{key: text(name), value: value, at: im.place(here)})
	}
	return d
}

func (im *importer) devices(s *service, at []string, v any) {
	for _, x := range listOf(v) {
		device := scalar(x)
		if m, ok := x.(map[string]any); ok {
			device = scalar(m["source"])
			target, permissions := scalar(m["target"]), scalar(m["permissions"])
			if permissions == "rwm" {
				permissions = ""
			}
			if target != "" && (target != device || permissions != "") {
				device += ":" + target
			}
			if permissions != "" {
				device += ":" + permissions
			}
		}
		s.lists["devices"] = append(s.lists["devices"], part{value: device, at: im.place(at)})
	}
}

func (im *importer) logging(s *service, at []string, v any) {
	d := dict{{key: text("driver"), value: text("json-file")}}
	for key, v := range im.each(at, v) {
		here := below(at, key)
		switch key {
		case "driver":
			d[0].value = scalar(v)
		case "options":
			d = append(d, part{key: text(key), value: im.dict(here, v)})
		default:
			im.forgotten(here, v)
		}
	}
	s.args["log"] = d
}

// platform reads OS/ARCHITECTURE[/VARIANT].
func (im *importer) platform(s *service, at []string, v any) {
	parts := strings.Split(im.fixed(at, v), "/")
	if parts[0] != "linux" && len(parts) > 1 {
		im.todo(at, "tasks run on Linux: use an image for it, not for %s", strings.Join(parts, "/"))
	} else if len(parts) > 1 {
		s.lists["constraints"] = append(s.lists["constraints"],
			part{value: text("node.arch == " + parts[1]), at: im.place(at)})
	}
}
