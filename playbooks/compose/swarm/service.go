package swarm

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"orch/playbooks/compose"
)

// set sets a key of a Compose object, unless the value says nothing.
func set(m map[string]any, key string, value any) {
	if !empty(value) {
		m[key] = value
	}
}

// service converts a service. Settings that are the Swarm's defaults are left out: orch has its own.
func (x *converter) service(s map[string]any) {
	settings, _ := s["Spec"].(map[string]any)
	spec := object{all: new([]*object)}.child("", settings)
	full := spec.text("Name")
	name := x.short(full)
	out, deploy := map[string]any{}, map[string]any{}
	info := Service{Name: full, As: compose.ServiceName(name), short: name, Running: len(x.tasks(s))}
	x.services[name] = out

	set(deploy, "labels", ownLabels(spec.dict("Labels")))
	template := spec.below("TaskTemplate")
	for _, ignored := range []string{"ForceUpdate", "Runtime"} { // a counter, and always "container"
		template.take(ignored)
	}
	x.container(full, name, template.below("ContainerSpec"), out, &info)
	x.placement(template.below("Placement"), deploy)
	resources(template.below("Resources"), deploy)
	restart(template.below("RestartPolicy"), deploy)
	if log := template.below("LogDriver"); !empty(log.rest) {
		out["logging"] = map[string]any{"driver": log.text("Name"), "options": log.dict("Options")}
	}
	set(out, "networks", x.networksOf(name, slices.Concat(template.each("Networks"), spec.each("Networks"))))
	mode(spec.below("Mode"), deploy)
	info.Image, _ = out["image"].(string)
	info.Global = deploy["mode"] == "global"
	set(deploy, "update_config", rollout(spec.below("UpdateConfig")))
	set(deploy, "rollback_config", rollout(spec.below("RollbackConfig")))
	endpoint := spec.below("EndpointSpec")
	endpoint.take("Mode") // orch has both: a virtual address, and one for each task
	x.ports(s, endpoint, out, &info)
	if node := x.nodeOf(s, info); node != "" {
		p, _ := deploy["placement"].(map[string]any)
		if p == nil {
			p = map[string]any{}
			deploy["placement"] = p
		}
		constraints, _ := p["constraints"].([]any)
		if !strings.Contains(fmt.Sprint(constraints), "node.hostname") {
			p["constraints"] = append(constraints, "node.hostname == "+node)
		}
	}
	set(out, "deploy", deploy)
	for _, key := range spec.left() {
		x.note(name, "%s is left out: it is unknown", key)
	}
	x.Services = append(x.Services, info)
}

// networksOf returns the networks of a service: a list, or a mapping if it has aliases there.
func (x *converter) networksOf(service string, all []object) any {
	var names []any
	settings, some := map[string]any{}, false
	for _, n := range all {
		n.take("DriverOpts")
		aliases := slices.DeleteFunc(n.texts("Aliases"), func(a any) bool { return a == service })
		name := x.network(n.text("Target"))
		names, settings[name] = append(names, name), nil
		if len(aliases) > 0 {
			settings[name], some = map[string]any{"aliases": aliases}, true
		}
	}
	if some {
		return settings
	}
	slices.SortFunc(names, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
	return names
}

func ownLabels(labels map[string]any) map[string]any {
	maps.DeleteFunc(labels, func(k string, _ any) bool { return strings.HasPrefix(k, "com.docker.stack.") })
	return labels
}

func (x *converter) container(full, name string, c object, out map[string]any, info *Service) {
	out["image"] = c.text("Image")
	set(out, "labels", ownLabels(c.dict("Labels")))
	set(out, "entrypoint", c.texts("Command"))
	set(out, "command", c.texts("Args"))
	set(out, "environment", c.texts("Env"))
	for compose, docker := range map[string]string{
		"hostname": "Hostname", "working_dir": "Dir", "user": "User", "stop_signal": "StopSignal",
	} {
		set(out, compose, c.text(docker))
	}
	for compose, docker := range map[string]string{
		"group_add": "Groups", "cap_add": "CapabilityAdd", "cap_drop": "CapabilityDrop",
	} {
		set(out, compose, c.texts(docker))
	}
	for compose, docker := range map[string]string{
		"tty": "TTY", "stdin_open": "OpenStdin", "read_only": "ReadOnly", "init": "Init",
	} {
		set(out, compose, c.bool(docker))
	}
	set(out, "stop_grace_period", c.duration("StopGracePeriod", 10*time.Second))
	set(out, "sysctls", c.dict("Sysctls"))
	set(out, "isolation", c.unless("default", "Isolation"))
	set(out, "oom_score_adj", int(c.number("OomScoreAdj")))
	var hosts []any
	for _, h := range c.texts("Hosts") { // ADDRESS NAME...
		if f := strings.Fields(h.(string)); len(f) > 1 {
			for _, name := range f[1:] {
				hosts = append(hosts, name+":"+f[0])
			}
		}
	}
	set(out, "extra_hosts", hosts)
	dns := c.below("DNSConfig")
	for compose, docker := range map[string]string{"dns": "Nameservers", "dns_search": "Search", "dns_opt": "Options"} {
		set(out, compose, dns.texts(docker))
	}
	limits := map[string]any{}
	for _, u := range c.each("Ulimits") {
		limits[u.text("Name")] = map[string]any{"soft": int(u.number("Soft")), "hard": int(u.number("Hard"))}
	}
	set(out, "ulimits", limits)
	if c.below("Privileges").bool("NoNewPrivileges") {
		out["security_opt"] = []any{"no-new-privileges:true"}
	}
	set(out, "healthcheck", healthcheck(c.below("Healthcheck")))
	var mounts []any
	for _, m := range c.each("Mounts") {
		mounts = append(mounts, x.mount(m, info))
	}
	set(out, "volumes", mounts)
	x.files(full, name, c, out)
}

func healthcheck(h object) map[string]any {
	out := map[string]any{}
	test := h.texts("Test")
	if len(test) > 0 && test[0] == "NONE" {
		return map[string]any{"disable": true}
	}
	set(out, "test", test)
	for compose, docker := range map[string]string{
		"interval": "Interval", "timeout": "Timeout", "start_period": "StartPeriod", "start_interval": "StartInterval",
	} {
		set(out, compose, h.duration(docker, 0))
	}
	set(out, "retries", int(h.number("Retries")))
	return out
}

// mount converts a mount. A volume exists already, unless its options say how to make it on any node.
func (x *converter) mount(m object, info *Service) map[string]any {
	out := map[string]any{"type": m.text("Type"), "target": m.text("Target")}
	name := m.text("Source")
	set(out, "source", name)
	set(out, "read_only", m.bool("ReadOnly"))
	m.take("BindOptions") // propagation: as Docker's default
	m.take("Consistency")
	tmpfs := m.below("TmpfsOptions")
	memory := map[string]any{}
	set(memory, "size", int(tmpfs.number("SizeBytes")))
	set(memory, "mode", int(tmpfs.number("Mode")))
	set(out, "tmpfs", memory)
	options := m.below("VolumeOptions")
	options.take("Labels")
	options.take("NoCopy")
	driver := options.below("DriverConfig")
	kind, with := driver.text("Name"), driver.dict("Options")
	socket := out["type"] == "bind" && strings.HasSuffix(name, ".sock")
	info.Writes = info.Writes || out["read_only"] == nil && out["type"] != "tmpfs" && !socket
	if out["type"] != "volume" || name == "" {
		return out
	}
	if len(with) > 0 { // orch can make it on any node
		definition := map[string]any{"driver_opts": with}
		set(definition, "driver", kind)
		x.volumes[name] = definition
		return out
	}
	x.volumes[name] = map[string]any{"external": true, "name": name}
	info.pinned = info.pinned || out["read_only"] == nil
	return out
}

// files converts the secrets and configs of a service.
func (x *converter) files(full, name string, c object, out map[string]any) {
	var secrets, configs []any
	for _, s := range c.each("Secrets") {
		f, id := s.below("File"), s.text("SecretName")
		s.take("SecretID")
		target := f.text("Name")
		secrets = append(secrets, reference(id, target, f, 0o444))
		x.secrets[id] = map[string]any{"external": true}
		if !path.IsAbs(target) {
			target = path.Join("/run/secrets", target)
		}
		x.Secrets = append(x.Secrets, Secret{Name: id, Service: full, Path: target, Node: x.running(full)})
	}
	for _, s := range c.each("Configs") {
		s.take("Runtime")
		f, id := s.below("File"), s.text("ConfigName")
		x.config(name, s.text("ConfigID"), id)
		configs = append(configs, reference(x.short(id), f.text("Name"), f, 0o444))
	}
	set(out, "secrets", secrets)
	set(out, "configs", configs)
}

func reference(name, target string, f object, usual int) map[string]any {
	out := map[string]any{"source": name}
	if target != name {
		set(out, "target", target)
	}
	for compose, docker := range map[string]string{"uid": "UID", "gid": "GID"} {
		set(out, compose, f.unless("0", docker))
	}
	if mode := int(f.number("Mode")); mode != usual {
		set(out, "mode", fmt.Sprintf("0%o", mode))
	}
	return out
}
