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
	if !isEmpty(value) {
		m[key] = value
	}
}

// service converts a service. Settings that are the Swarm's defaults are left out: orch has its own.
func (x *converter) service(s map[string]any) {
	settings, _ := s["Spec"].(map[string]any)
	spec := newObject(settings)
	full := spec.text("Name")
	name := x.short(full)
	out, deploy := map[string]any{}, map[string]any{}
	info := Service{Name: full, As: compose.ServiceName(name), short: name, Running: len(x.tasks(s))}
	x.services[name] = out

	set(deploy, "labels", ownLabels(spec.dict("Labels")))
	template := spec.below("TaskTemplate")
	template.ignore("ForceUpdate", "Runtime") // the first only counts restarts, and the second is always "container"
	x.container(full, name, template.below("ContainerSpec"), out, &info)
	x.placement(template.below("Placement"), deploy)
	resources(template.below("Resources"), deploy)
	restart(template.below("RestartPolicy"), deploy)
	if log := template.below("LogDriver"); !isEmpty(log.rest) {
		out["logging"] = map[string]any{"driver": log.text("Name"), "options": log.dict("Options")}
	}
	set(out, "networks", x.networksOf(name, slices.Concat(template.each("Networks"), spec.each("Networks"))))
	mode(spec.below("Mode"), deploy)
	info.Image, _ = out["image"].(string)
	info.Global = deploy["mode"] == "global"
	set(deploy, "update_config", rollout(spec.below("UpdateConfig")))
	set(deploy, "rollback_config", rollout(spec.below("RollbackConfig")))
	endpoint := spec.below("EndpointSpec")
	endpoint.ignore("Mode") // orch has both: a virtual address, and one for each task
	x.ports(s, endpoint, out, &info)
	if node := x.nodeWithData(s, info); node != "" {
		pinToNode(deploy, node)
	}
	set(out, "deploy", deploy)
	for _, key := range spec.unknownKeys() {
		x.note(name, "%s is left out: it is unknown", key)
	}
	x.Services = append(x.Services, info)
}

// pinToNode adds a constraint for a node, unless the service already requires a hostname.
func pinToNode(deploy map[string]any, node string) {
	placement, _ := deploy["placement"].(map[string]any)
	if placement == nil {
		placement = map[string]any{}
		deploy["placement"] = placement
	}
	constraints, _ := placement["constraints"].([]any)
	withoutSpaces := strings.ReplaceAll(fmt.Sprint(constraints), " ", "")
	if !strings.Contains(withoutSpaces, "node.hostname==") {
		placement["constraints"] = append(constraints, "node.hostname == "+node)
	}
}

// networksOf returns the networks of a service: a list, or a mapping if it has aliases there.
func (x *converter) networksOf(service string, all []object) any {
	var names []any
	settings := map[string]any{}
	hasAliases := false
	for _, n := range all {
		n.ignore("DriverOpts")
		// `docker stack deploy` adds the service's short name as an alias, which is its real name in orch.
		aliases := slices.DeleteFunc(n.texts("Aliases"), func(a any) bool { return a == service })
		name := x.network(n.text("Target"))
		names = append(names, name)
		settings[name] = nil
		if len(aliases) > 0 {
			settings[name] = map[string]any{"aliases": aliases}
			hasAliases = true
		}
	}
	if hasAliases {
		return settings
	}
	slices.SortFunc(names, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
	return names
}

// ownLabels removes the labels that `docker stack deploy` has added.
func ownLabels(labels map[string]any) map[string]any {
	maps.DeleteFunc(labels, func(k string, _ any) bool { return strings.HasPrefix(k, "com.docker.stack.") })
	return labels
}

// container converts a ContainerSpec. full is the service's name in the Swarm, and name the one in the project.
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
	set(out, "isolation", c.textUnless("default", "Isolation"))
	set(out, "oom_score_adj", int(c.number("OomScoreAdj")))
	set(out, "extra_hosts", extraHosts(c.texts("Hosts")))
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

// extraHosts converts lines of the form "ADDRESS NAME..." to Compose's NAME:ADDRESS.
func extraHosts(lines []any) (hosts []any) {
	for _, line := range lines {
		fields := strings.Fields(line.(string))
		if len(fields) < 2 {
			continue
		}
		for _, name := range fields[1:] {
			hosts = append(hosts, name+":"+fields[0])
		}
	}
	return hosts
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
	m.ignore("BindOptions", "Consistency") // binds get Docker's defaults
	tmpfs := m.below("TmpfsOptions")
	memory := map[string]any{}
	set(memory, "size", int(tmpfs.number("SizeBytes")))
	set(memory, "mode", int(tmpfs.number("Mode")))
	set(out, "tmpfs", memory)
	options := m.below("VolumeOptions")
	options.ignore("Labels", "NoCopy")
	driver := options.below("DriverConfig")
	kind := driver.text("Name")
	driverOptions := driver.dict("Options")
	isWritable := out["read_only"] == nil
	isSocket := out["type"] == "bind" && strings.HasSuffix(name, ".sock")
	holdsData := out["type"] != "tmpfs" && !isSocket
	if isWritable && holdsData {
		info.Writes = true
	}
	if out["type"] != "volume" || name == "" {
		return out
	}
	// A volume for each task can't be declared with options. Its tasks would start on empty, local volumes, so they get
	// the ones that Swarm has created with those options.
	isPerTask := strings.Contains(name, "{{")
	if len(driverOptions) > 0 && !isPerTask { // orch can make it on any node
		definition := map[string]any{"driver_opts": driverOptions}
		set(definition, "driver", kind)
		x.volumes[name] = definition
		return out
	}
	x.volumes[name] = map[string]any{"external": true, "name": name}
	if isWritable {
		info.hasLocalData = true
	}
	return out
}

// files converts the secrets and configs of a service.
func (x *converter) files(full, name string, c object, out map[string]any) {
	var secrets, configs []any
	for _, s := range c.each("Secrets") {
		f, id := s.below("File"), s.text("SecretName")
		s.ignore("SecretID")
		target := f.text("Name")
		secrets = append(secrets, reference(id, target, f))
		x.secrets[id] = map[string]any{"external": true}
		if !path.IsAbs(target) {
			target = path.Join("/run/secrets", target)
		}
		x.Secrets = append(x.Secrets, Secret{Name: id, Service: full, Path: target, Node: x.anyNodeOf(full)})
	}
	for _, s := range c.each("Configs") {
		s.ignore("Runtime")
		f, id := s.below("File"), s.text("ConfigName")
		x.config(name, s.text("ConfigID"), id)
		configs = append(configs, reference(x.short(id), f.text("Name"), f))
	}
	set(out, "secrets", secrets)
	set(out, "configs", configs)
}

// defaultFileMode is the mode that Docker gives to secrets and configs.
const defaultFileMode = 0o444

// reference returns the entry in a service's secrets or configs for the file f.
func reference(name, target string, f object) map[string]any {
	out := map[string]any{"source": name}
	if target != name {
		set(out, "target", target)
	}
	for compose, docker := range map[string]string{"uid": "UID", "gid": "GID"} {
		set(out, compose, f.textUnless("0", docker))
	}
	if mode := int(f.number("Mode")); mode != defaultFileMode {
		set(out, "mode", fmt.Sprintf("0%o", mode))
	}
	return out
}
