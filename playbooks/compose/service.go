package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// service is a service of the project.
type service struct {
	name     string // in the project
	as       string // in the stack
	ident    string // in the playbook
	path     []string
	node     map[string]any
	job      bool   // it ends, and others wait for that
	host     string // the service whose sidecar it is
	profiles []*profile
	args     map[string]node
	lists    map[string]list // arguments that several keys add to
	ports    map[string]bool // that it has, as they are printed, and their targets
	comments []string
	needs    []string         // services that have to be declared before
	places   map[string]Place // of the arguments
	labels   []pair           // read last, as routes depend on the ports
	shellEnv []pair           // variables that earlierWords has added
	replaced bool             // a proxy that orch's routes replace
}

// order is that of the arguments of service(), job() and sidecar() in a playbook.
var order = strings.Fields(`image pull entrypoint command user workdir hostname mode replicas completions
	parallelism retries ports routes aliases env networks mounts keep_image_volumes secrets configs health
	depends_on restart resources constraints spread max_per_node update rollback sidecars
	stop_signal stop_grace labels init stdin tty read_only privileged cap_add cap_drop devices
	gpus sysctls ulimits security_opt shm_size log extra_hosts dns dns_search group_add pid ipc
	serve_unready compose_project`)

// declareServices creates the services, so that others can refer to them.
func (im *importer) declareServices() {
	root := []string{"services"}
	all := mapOf(im.model["services"])
	taken := map[string]bool{}
	for _, name := range im.sorted(root, all) {
		s := &service{
			name: name, as: freeServiceName(name, taken), path: below(root, name), node: mapOf(all[name]),
			args: map[string]node{}, lists: map[string]list{}, places: map[string]Place{},
			ports: map[string]bool{},
		}
		im.services = append(im.services, s)
		im.byName[name] = s
	}
	for _, s := range im.services {
		s.ident = im.names.pick(s.as, "service")
		for _, p := range listOf(s.node["profiles"]) {
			s.profiles = append(s.profiles, im.profile(im.fixed(below(s.path, "profiles"), p)))
		}
		if name, ok := strings.CutPrefix(string(scalar(s.node["network_mode"])), "service:"); ok {
			s.host = name
		}
		im.staticAddresses(s)
	}
	for _, s := range im.services {
		for on, how := range mapOf(s.node["depends_on"]) {
			if mapOf(how)["condition"] == text("service_completed_successfully") && im.byName[on] != nil {
				im.byName[on].job = true
			}
		}
		if deploy, _ := s.node["deploy"].(map[string]any); strings.HasSuffix(string(scalar(deploy["mode"])), "-job") {
			s.job = true
		}
	}
	im.aliases()
}

// ServiceName returns the name that a service gets in a stack, unless another one has it.
func ServiceName(name string) string {
	return cmp.Or(strings.Trim(invalid.ReplaceAllString(strings.ToLower(name), "-"), "-"), "service")
}

// freeServiceName returns the name of a service in the stack, and adds it to taken. orch's names are those of DNS.
func freeServiceName(name string, taken map[string]bool) string {
	as := ServiceName(name)
	for base, i := as, 2; taken[as]; i++ {
		as = fmt.Sprintf("%s-%d", base, i)
	}
	taken[as] = true
	return as
}

func (im *importer) profile(name string) *profile {
	for _, p := range im.profiles {
		if p.name == name {
			return p
		}
	}
	p := &profile{name: name, ident: im.names.pick(name, "profile")}
	im.profiles = append(im.profiles, p)
	return p
}

// runs returns the condition under which a service runs, or nil if it always does.
func (s *service) runs() node {
	var all []string
	for _, p := range s.profiles {
		all = append(all, p.ident)
	}
	if len(all) == 0 {
		return nil
	}
	return word(strings.Join(all, " or "))
}

// service fills in the arguments of a service.
func (im *importer) service(s *service) {
	for key, v := range im.each(s.path, s.node) {
		at := below(s.path, key)
		switch key {
		case "image":
			s.args["image"] = scalar(v)
		case "build": // read last, by builds
		case "command", "entrypoint":
			s.args[key] = im.command(s, at, v)
		case "environment", "env_file": // below, in the order in which they win
		case "ports", "expose":
			im.ports(s, at, v)
		case "networks", "network_mode":
			im.networks(s, at, v)
		case "volumes":
			im.volumes(s, at, v)
		case "volumes_from":
			if !im.holdsBack(s, at, "volumes_from is left out") {
				im.volumesFrom(s, at, v)
			}
		case "tmpfs":
			im.tmpfs(s, at, v)
		case "secrets":
			im.secretFiles(s, at, v)
		case "configs":
			im.configFiles(s, at, v)
		case "depends_on", "links":
			im.dependsOn(s, at, v)
		case "healthcheck":
			im.health(s, at, v)
		case "deploy":
			im.deploy(s, at, v)
		case "labels":
			s.labels = append(s.labels, im.pairs(at, v)...)
		case "restart":
			im.restart(s, at, v)
		case "container_name", "profiles", "extends":
		default:
			im.plain(s, key, at, v)
		}
		s.arrived(im.place(at))
	}
	if !s.job && unset(s.node["restart"]) && unset(s.node["deploy"]) && !im.holdsBackRestart(s) {
		s.args["restart"] = fn("restart", text("on-failure")) // Compose wouldn't run it again after exit code 0
	}
	// A service that has to wait needs no note: its status warns of such data.
	if s.host == "" && s.node[keepKey] != false && !im.defersTask(s, s.path, "") {
		s.args["keep_image_volumes"] = word("True")
	}
	if s.job && s.host == "" && !im.project.Swarm {
		im.note(s.path, "a one-off service only runs again when its image or settings change, or with "+
			"`orch job run`, whereas Compose runs it at each `up`")
	}
	if !unset(s.node["cpu_count"]) {
		im.note(below(s.path, "cpu_count"), "cpu_count limits the CPU time, whereas Docker ignores it on Linux")
	}
	im.noteAddresses(s)
	im.cleared(s)
	if unset(s.node["networks"]) && unset(s.node["network_mode"]) {
		im.defaultNetwork(s)
	}
	im.composeNames(s)
	im.environment(s)
	s.arrived(im.place(below(s.path, "environment")))
	im.labels(s)
	im.markCorrected(s)
	im.updateOrder(s)
	s.arrived(im.place(below(s.path, "labels")))
	if s.args["image"] == nil && s.node["build"] == nil && s.node["provider"] == nil {
		im.problem(s.path, "service %q has neither an image nor a build", s.name)
	}
	for name, l := range s.lists {
		if len(l) > 0 {
			s.args[name] = l
		}
	}
}

// arrived records the place of the arguments that a key has set.
func (s *service) arrived(from Place) {
	for _, name := range order {
		if _, known := s.places[name]; !known && (s.args[name] != nil || len(s.lists[name]) > 0) {
			s.places[name] = from
		}
	}
}

// plain sets the arguments that have only one value.
func (im *importer) plain(s *service, key string, at []string, v any) {
	switch key {
	case "user", "hostname", "working_dir":
		s.args[strings.Replace(key, "working_dir", "workdir", 1)] = scalar(v)
	case "stop_signal":
		signal := strings.ToUpper(im.fixed(at, v))
		if !strings.HasPrefix(signal, "SIG") {
			signal = "SIG" + signal
		}
		s.args["stop_signal"] = text(signal)
	case "stop_grace_period":
		s.args["stop_grace"] = im.duration(at, v)
	case "init", "tty", "read_only", "privileged":
		s.args[key] = im.bool(at, v)
	case "stdin_open":
		s.args["stdin"] = im.bool(at, v)
	case "cap_add", "cap_drop", "security_opt", "group_add", "dns", "dns_search":
		for _, x := range listOf(v) {
			s.lists[key] = append(s.lists[key], part{value: scalar(x), at: im.place(at)})
		}
	case "pid", "ipc":
		if of := im.fixed(at, v); of == "host" {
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
		im.devices(s, at, v)
	case "gpus":
		im.gpus(s, at, v)
	case "logging":
		im.logging(s, at, v)
	case "cpus", "cpu_count", "mem_limit", "mem_reservation", "pids_limit":
		im.resources(s, key, at, v)
	case "cpu_quota":
		if !im.holdsBack(s, at, "cpu_quota is left out") {
			im.cpuQuota(s, at, v)
		}
	case "cpu_period":
		if unset(s.node["cpu_quota"]) {
			im.note(at, "cpu_period is left out: it has no effect without cpu_quota")
		}
	case "platform":
		im.platform(s, at, v)
	case "pull_policy":
		switch policy := im.fixed(at, v); policy {
		case "always", "never":
			s.args["pull"] = text(policy)
		case "daily", "weekly":
			s.args["pull"] = text("always")
		}
	default:
		im.forgotten(at, v)
	}
}

// dependsOn reads depends_on and links.
func (im *importer) dependsOn(s *service, at []string, v any) {
	conditions, ok := v.(map[string]any)
	if !ok {
		conditions = map[string]any{}
		for _, x := range listOf(v) {
			name, _, _ := strings.Cut(string(scalar(x)), ":")
			conditions[name] = nil
		}
	}
	for _, name := range im.sorted(at, conditions) {
		on, here := im.byName[name], below(at, name)
		until := "started"
		for key, v := range im.each(here, conditions[name]) {
			if key != "condition" {
				continue // required: a service that doesn't run isn't waited for
			}
			switch how := im.fixed(below(here, key), v); how {
			case "service_started":
			case "service_healthy":
				until = "ready"
			case "service_completed_successfully":
				until = "done"
			default:
				im.problem(below(here, key), "there is no condition %q", how)
			}
		}
		switch {
		case on == nil:
			if mapOf(conditions[name])["required"] != false {
				im.problem(here, "%s depends on %q, which isn't in the project", s.name, name)
			}
			continue
		case on.replaced:
			continue // the nodes serve the routes
		case on.host != "" && im.byName[on.host] != nil:
			on = im.byName[on.host] // a sidecar starts with its service
		}
		if on == s || slices.Contains(s.needs, on.name) {
			continue
		}
		if until == "ready" && on.job {
			until = "done"
		}
		s.needs = append(s.needs, on.name)
		var wait node = fn(until, word(on.ident))
		if cond := on.runs(); cond != nil {
			wait = onlyIf(cond, wait)
		}
		s.lists["depends_on"] = append(s.lists["depends_on"], part{value: wait, at: im.place(here)})
	}
}

// onlyIf returns `value if cond else None`.
func onlyIf(cond, value node) node { return condition{cond, value, word("None")} }

func (im *importer) restart(s *service, at []string, v any) {
	policy, count, _ := strings.Cut(im.fixed(at, v), ":")
	switch {
	case policy == "on-failure" && s.job && count != "":
		s.args["retries"] = im.int(at, text(count))
	case s.job, policy == "always", policy == "unless-stopped":
	case policy == "no":
		s.args["restart"] = fn("restart", text("none"))
	case policy == "on-failure":
		r := fn("restart", text(policy))
		if count != "" && count != "0" {
			r.with("max_attempts", im.int(at, text(count)))
		}
		s.args["restart"] = r
	default:
		im.problem(at, "there is no restart policy %q", policy)
	}
}
