package compose

import "orch/engine/spec"

// readService fills in the arguments of a service.
func (im *importer) readService(s *service) {
	for key, v := range im.supportedKeys(s.path, s.keys) {
		at := below(s.path, key)
		im.steps.readServiceKey(s, key, at, v)
		s.recordPlaces(im.place(at))
	}
	im.completeService(s)
}

func (im *importer) readServiceKey(s *service, key string, at []string, v any) {
	switch key {
	case "image":
		s.args["image"] = scalar(v)
	case "build":
		return // readBuilds reads it after all services
	case "command", "entrypoint":
		s.args[key] = im.command(at, v)
	case "environment", "env_file":
		return // completeService reads both together
	case "ports", "expose":
		im.readPorts(s, at, v)
	case "networks":
		im.readNetworks(s, at, v)
	case "network_mode":
		im.readNetworkMode(s, at, im.substitute(at, v))
	case "volumes":
		im.readVolumes(s, at, v)
	case "volumes_from":
		im.readVolumesFrom(s, at, v)
	case "tmpfs":
		im.readTmpfs(s, at, v)
	case "secrets":
		im.readSecrets(s, at, v)
	case "configs":
		im.readConfigs(s, at, v)
	case "depends_on", "links":
		im.readDependencies(s, at, v)
	case "healthcheck":
		im.readHealthcheck(s, at, v)
	case "deploy":
		im.readDeploy(s, at, v)
	case "labels":
		s.labels = append(s.labels, im.pairs(at, v)...)
	case "restart":
		im.readRestart(s, at, v)
	case "container_name", "profiles":
		return // declareServices has read them
	case "extends":
		return // compose-go has merged it
	default:
		im.readSimpleKey(s, key, at, v)
	}
}

// completeService sets the arguments that depend on several keys, or on the absence of one.
func (im *importer) completeService(s *service) {
	// A service with the key deploy may be written for Swarm, which by default always restarts it, as orch does.
	if !s.isJob && isUnset(s.keys["restart"]) && isUnset(s.keys["deploy"]) {
		im.steps.setDefaultRestart(s)
	}
	im.steps.keepImageVolumes(s)
	im.readRefresh(s)
	if s.isJob && !s.isSidecar() && !im.project.Swarm {
		im.note(s.path, "a one-off service only runs again when its image or settings change, or with "+
			"`orch job run`, whereas Compose runs it at each `up`")
	}
	if !isUnset(s.keys["cpu_count"]) {
		im.note(below(s.path, "cpu_count"), "cpu_count limits the CPU time, whereas Docker ignores it on Linux")
	}
	im.noteAddresses(s)
	im.readEmptyEntrypoint(s)
	if isUnset(s.keys["networks"]) && isUnset(s.keys["network_mode"]) {
		im.joinDefaultNetwork(s)
	}
	if !s.isSidecar() { // a sidecar is reached by the names of its main service
		im.steps.setComposeNames(s)
	}
	im.readEnvironment(s)
	s.recordPlaces(im.place(below(s.path, "environment")))

	// The labels come first: they replace the argument `labels`.
	im.readLabels(s)
	im.steps.markTranslation(s)
	s.recordPlaces(im.place(below(s.path, "labels")))
	isRefused := s.keys["provider"] != nil // supportedKeys has reported that
	if s.args["image"] == nil && s.keys["build"] == nil && !isRefused {
		im.problem(s.path, "service %q has neither an image nor a build", s.name)
	}
	for name, l := range s.lists {
		if len(l) > 0 {
			s.args[name] = l
		}
	}
}

// A deployed service has a label with the version of its translation, so that a later release of orch can keep that.
const (
	translationLabel   = spec.ComposeSemanticsLabel
	translationVersion = "2"
)

func (im *importer) markTranslation(s *service) {
	if im.options.Deploy && !s.isSidecar() {
		s.setLabel(translationLabel, translationVersion)
	}
}

// readSimpleKey reads the keys that refer to no other service or object of the project.
func (im *importer) readSimpleKey(s *service, key string, at []string, v any) {
	switch key {
	case "user", "hostname":
		s.args[key] = scalar(v)
	case "working_dir":
		s.args["workdir"] = scalar(v)
	case "stop_signal":
		s.args[key] = text(signalName(im.substitute(at, v)))
	case "stop_grace_period":
		s.args["stop_grace"] = im.duration(at, v)
	case "init", "tty", "read_only", "privileged":
		s.args[key] = im.bool(at, v)
	case "stdin_open":
		s.args["stdin"] = im.bool(at, v)
	case "cap_add", "cap_drop", "security_opt", "group_add", "dns", "dns_search":
		for _, x := range listOf(v) {
			s.add(key, scalar(x), im.place(at))
		}
	case "pid", "ipc":
		if of := im.substitute(at, v); of == "host" {
			s.args[key] = text(of)
		} else if of != "private" && of != "shareable" {
			im.todo(at, "%s %q: tasks have a namespace of their own, or that of the host", key, of)
		}
	case "extra_hosts":
		s.args[key] = im.extraHosts(at, v)
	case "shm_size":
		s.args[key] = im.size(at, v)
	case "scale":
		s.args["replicas"] = im.int(at, v)
	case "sysctls":
		s.args[key], _ = im.dict(at, v).(dict)
	case "ulimits":
		s.args[key] = im.ulimits(at, v)
	case "devices":
		im.readDevices(s, at, v)
	case "gpus":
		im.readGPUs(s, at, v)
	case "logging":
		im.readLogging(s, at, v)
	case "cpus", "cpu_count", "mem_limit", "mem_reservation", "pids_limit":
		im.readResource(s, key, at, v)
	case "cpu_quota":
		im.readCPUQuota(s, at, v)
	case "cpu_period":
		return // it only has an effect with cpu_quota, which reads it
	case "platform":
		im.readPlatform(s, at, v)
	case "pull_policy":
		// readBuild handles the policy "build". All others that aren't listed here get orch's default.
		switch policy := im.substitute(at, v); policy {
		case "always", "never":
			s.args["pull"] = text(policy)
		case "daily", "weekly":
			s.args["pull"] = text("always")
		}
	default:
		im.reportUnhandled(at)
	}
}
