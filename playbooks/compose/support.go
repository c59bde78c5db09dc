package compose

import (
	"fmt"
	"slices"
	"strings"

	"orch/internal/spelling"
)

// Outcome is what becomes of a key of the Compose Specification.
type Outcome string

// The outcomes.
const (
	Mapped  Outcome = "mapped"  // to something of another name or form
	Same    Outcome = "same"    // the playbook has it under this name
	Ignored Outcome = "ignored" // it has no effect; a note says so, unless the key is harmless
	Todo    Outcome = "to do"   // a comment in the playbook and a note say what to do instead
	Refused Outcome = "refused" // an error: the result would be wrong or unsafe
)

// Row says what becomes of a key, and of all keys below it that have no row of their own.
type Row struct {
	Key     string // with * for names, such as services.*.image
	Outcome Outcome
	Text    string // the counterpart, the reason, or what to do instead
}

const subpathKey = "services.*.volumes.volume.subpath"

// Support returns the rows for all keys of the Compose Specification.
func Support() []Row {
	return slices.Concat(projectRows, serviceRows, buildRows, deployRows, objectRows)
}

var rows = func() map[string]*Row {
	all := map[string]*Row{}
	for _, table := range [][]Row{projectRows, serviceRows, buildRows, deployRows, objectRows} {
		for i := range table {
			all[table[i].Key] = &table[i] // without a copy, as each start of orch pays for it
		}
	}
	return all
}()

// named lists the mappings whose keys are names.
var named = []string{
	"services", "models", "networks", "volumes", "secrets", "configs", "jobs",
	"services.*.networks", "services.*.depends_on", "services.*.ulimits", "services.*.models",
}

// free lists the mappings whose keys may be anything: they are values.
var free = []string{
	"services.*.environment", "services.*.labels", "services.*.sysctls", "services.*.extra_hosts",
	"services.*.deploy.labels", "services.*.logging.options", "networks.*.labels", "volumes.*.labels",
	"networks.*.driver_opts", "volumes.*.driver_opts", "services.*.build.args",
}

// pattern returns the key of the table for a path, such as services.*.ports.mode for [services web ports 0 mode].
// closed means that the table lists every key that may be below it.
func pattern(path []string) (key string, closed bool) {
	for i, name := range path {
		if i > 0 && slices.Contains(named, key) {
			name = "*"
		} else if isDigits(name) {
			continue // an index
		}
		key = strings.TrimPrefix(key+"."+name, ".")
	}
	r := rows[key]
	isLeftOut := r != nil && r.Outcome != Mapped && r.Outcome != Same // so the keys below it have no rows
	return key, !isLeftOut && !slices.Contains(free, key)
}

var projectRows = []Row{
	{"version", Ignored, "it has no meaning any more"},
	{"name", Mapped, "the stack's name"},
	{"include", Mapped, "the files are read as a part of this one"},
	{"include.path", Mapped, "read"},
	{"include.env_file", Mapped, "variables for the file that is included"},
	{"include.project_directory", Mapped, "paths start there"},
	{"services", Mapped, "service(), job() or sidecar()"},
	{"models", Refused, "orch runs no AI models by itself: run a model server as a service"},
	{"jobs", Refused, "write job(name, schedule = ...) in a playbook"},
}

var serviceRows = []Row{
	{"services.*.annotations", Ignored, "Docker's containers get no annotations; use labels"},
	{"services.*.attach", Ignored, "`orch logs` shows the output of all services"},
	{"services.*.blkio_config", Ignored, "orch doesn't limit disk access"},
	{"services.*.build", Mapped, "image = build(...); beside image, if that is missing"},
	{"services.*.cap_add", Same, "cap_add"},
	{"services.*.cap_drop", Same, "cap_drop"},
	{"services.*.cgroup", Ignored, "orch chooses the cgroup"},
	{"services.*.cgroup_parent", Ignored, "orch chooses the cgroup"},
	{"services.*.command", Same, "command, as a list"},
	{"services.*.configs", Mapped, "configs = [config(...)]"},
	{"services.*.configs.source", Mapped, "the config"},
	{"services.*.configs.target", Mapped, "config(path = ...)"},
	{"services.*.configs.uid", Ignored, "configs belong to root; mode says who may read them"},
	{"services.*.configs.gid", Ignored, "configs belong to root; mode says who may read them"},
	{"services.*.configs.mode", Mapped, "config(mode = ...)"},
	{"services.*.container_name", Mapped, "aliases; orch names the containers itself"},
	{"services.*.cpu_count", Mapped, "resources(cpus_limit = ...)"},
	{"services.*.cpu_percent", Ignored, "it is for Windows"},
	{"services.*.cpu_period", Mapped, "resources(cpus_limit = cpu_quota / cpu_period)"},
	{"services.*.cpu_quota", Mapped, "resources(cpus_limit = cpu_quota / cpu_period)"},
	{"services.*.cpu_rt_period", Ignored, "orch has no real-time scheduling"},
	{"services.*.cpu_rt_runtime", Ignored, "orch has no real-time scheduling"},
	{"services.*.cpu_shares", Ignored, "use cpus, which reserves and limits"},
	{"services.*.cpus", Mapped, "resources(cpus_limit = ...)"},
	{"services.*.cpuset", Ignored, "orch doesn't bind tasks to CPUs"},
	{"services.*.credential_spec", Ignored, "it is for Windows"},
	{"services.*.depends_on", Same, "depends_on, with started(), ready() or done()"},
	{"services.*.depends_on.*.condition", Mapped, "service_started: started(), service_healthy: ready(), " +
		"service_completed_successfully: done() of a job()"},
	{"services.*.depends_on.*.required", Mapped, "a service whose profile is off isn't waited for"},
	{"services.*.depends_on.*.restart", Ignored, "tasks reconnect; a new version of one service restarts no other"},
	{"services.*.develop", Ignored, "it is for `docker compose watch`"},
	{"services.*.device_cgroup_rules", Todo, "list the devices under `devices:`"},
	{"services.*.devices", Same, "devices"},
	{"services.*.devices.source", Mapped, "the device"},
	{"services.*.devices.target", Mapped, "the device"},
	{"services.*.devices.permissions", Mapped, "the device"},
	{"services.*.dns", Same, "dns"},
	{"services.*.dns_opt", Ignored, "tasks ask the cluster's DNS"},
	{"services.*.dns_search", Same, "dns_search"},
	{"services.*.domainname", Ignored, "use hostname"},
	{"services.*.entrypoint", Same, "entrypoint, as a list"},
	{"services.*.env_file", Mapped, "env: the variables themselves"},
	{"services.*.env_file.path", Mapped, "the file"},
	{"services.*.env_file.format", Mapped, "raw: no variables in it"},
	{"services.*.env_file.required", Mapped, "false: a file that is missing is skipped"},
	{"services.*.environment", Mapped, "env; passwords, tokens and keys are secrets"},
	{"services.*.expose", Mapped, "ports"},
	{"services.*.extends", Mapped, "merged"},
	{"services.*.extends.file", Mapped, "merged"},
	{"services.*.extends.service", Mapped, "merged"},
	{"services.*.external_links", Todo, "join a network that both services are on"},
	{"services.*.extra_hosts", Same, "extra_hosts"},
	{"services.*.gpus", Same, "gpus"},
	{"services.*.gpus.count", Mapped, "gpus"},
	{"services.*.gpus.capabilities", Ignored, "tasks get all capabilities of a GPU"},
	{"services.*.gpus.device_ids", Todo, "use `count:`, and choose the node with `deploy.placement.constraints`"},
	{"services.*.gpus.driver", Ignored, "Docker chooses the driver"},
	{"services.*.gpus.options", Ignored, "Docker chooses the driver"},
	{"services.*.group_add", Same, "group_add"},
	{"services.*.healthcheck", Mapped, "health = health.cmd(...); without it, that of the image"},
	{"services.*.healthcheck.disable", Mapped, "health.none()"},
	{"services.*.healthcheck.interval", Same, "interval"},
	{"services.*.healthcheck.retries", Same, "retries"},
	{"services.*.healthcheck.start_interval", Ignored, "a starting task is checked more often anyway"},
	{"services.*.healthcheck.start_period", Same, "start_period"},
	{"services.*.healthcheck.test", Mapped, "health.cmd([...]); a shell's command by sh -c"},
	{"services.*.healthcheck.timeout", Same, "timeout; without it, 30s"},
	{"services.*.hostname", Same, "hostname, and aliases"},
	{"services.*.image", Same, "image"},
	{"services.*.init", Same, "init"},
	{"services.*.ipc", Same, `ipc = "host"`},
	{"services.*.isolation", Ignored, "it is for Windows"},
	{"services.*.label_file", Todo, "list the labels under `labels:`"},
	{"services.*.labels", Same, "labels; Traefik's routers become routes if all their guards carry over"},
	{"services.*.links", Mapped, "depends_on, and aliases of the linked service"},
	{"services.*.logging", Mapped, "log"},
	{"services.*.logging.driver", Mapped, "log"},
	{"services.*.logging.options", Mapped, "log"},
	{"services.*.mac_address", Ignored, "orch chooses the addresses"},
	{"services.*.mem_limit", Mapped, "resources(memory_limit = ...)"},
	{"services.*.mem_reservation", Mapped, "resources(memory = ...)"},
	{"services.*.mem_swappiness", Ignored, "orch doesn't change how memory is swapped"},
	{"services.*.memswap_limit", Ignored, "a task with a memory limit gets no swap"},
	{"services.*.models", Refused, "orch runs no AI models by itself: run a model server as a service"},
	{"services.*.network_mode", Mapped, "host and none: that network of Docker; service:NAME: a sidecar() of that " +
		"service"},
	{"services.*.networks", Same, "networks"},
	{"services.*.networks.*.aliases", Same, "aliases"},
	{"services.*.networks.*.driver_opts", Ignored, "orch chooses the driver"},
	{"services.*.networks.*.gw_priority", Ignored, "orch chooses the gateway"},
	{"services.*.networks.*.interface_name", Ignored, "orch names the interfaces"},
	{"services.*.networks.*.ipv4_address", Ignored, "orch chooses the addresses: use the service's name"},
	{"services.*.networks.*.ipv6_address", Ignored, "orch chooses the addresses: use the service's name"},
	{"services.*.networks.*.link_local_ips", Ignored, "orch chooses the addresses"},
	{"services.*.networks.*.mac_address", Ignored, "orch chooses the addresses"},
	{"services.*.networks.*.priority", Ignored, "orch connects the networks in their order"},
	{"services.*.networks.*.use_service_name_alias", Ignored, "a service always has its name"},
	{"services.*.oom_kill_disable", Ignored, "a task that exceeds its memory limit is killed"},
	{"services.*.oom_score_adj", Ignored, "`mem_reservation:` reserves memory instead"},
	{"services.*.pid", Same, `pid = "host"`},
	{"services.*.pids_limit", Mapped, "resources(pids = ...)"},
	{"services.*.platform", Mapped, `constraints = ["node.arch == ..."]`},
	{"services.*.ports", Same, "ports = [port(TARGET, publish = PORT)]"},
	{"services.*.ports.app_protocol", Mapped, `http: port(protocol = "http")`},
	{"services.*.ports.host_ip", Same, "port(host_ip = ...)"},
	{"services.*.ports.mode", Same, "port(mode = ...)"},
	{"services.*.ports.name", Same, "port(name = ...)"},
	{"services.*.ports.protocol", Same, "port(protocol = ...)"},
	{"services.*.ports.published", Mapped, "port(publish = ...); of a range for one port, the first free one"},
	{"services.*.ports.target", Mapped, "port(TARGET)"},
	{"services.*.post_start", Todo, "use another service with `depends_on:`"},
	{"services.*.pre_start", Todo, "use another service, and wait for it with `service_completed_successfully`"},
	{"services.*.pre_stop", Todo, "let the program clean up on stop_signal"},
	{"services.*.privileged", Same, "privileged"},
	{"services.*.profiles", Mapped, "a param with the profile's name; --profile turns it on"},
	{"services.*.provider", Refused,
		"orch runs no providers of Compose: set the service up yourself, and pass its address in `environment:`"},
	{"services.*.pull_policy", Mapped, "pull; build: image = build(...)"},
	{"services.*.pull_refresh_after", Ignored, "`pull_policy: always` resolves the tag for each release"},
	{"services.*.read_only", Same, "read_only"},
	{"services.*.restart", Same, "restart = restart(...); without it and deploy, on-failure"},
	{"services.*.runtime", Todo, "set the runtime as the default of Docker on the nodes"},
	{"services.*.scale", Mapped, "replicas"},
	{"services.*.secrets", Same, "secrets = [secret(...)]"},
	{"services.*.secrets.source", Mapped, "the secret"},
	{"services.*.secrets.target", Mapped, "secret(path = ...)"},
	{"services.*.secrets.uid", Ignored, "secrets belong to the task's user"},
	{"services.*.secrets.gid", Ignored, "secrets belong to the task's user"},
	{"services.*.secrets.mode", Mapped, "secret(mode = ...)"},
	{"services.*.security_opt", Same, "security_opt"},
	{"services.*.shm_size", Same, "shm_size"},
	{"services.*.stdin_open", Same, "stdin"},
	{"services.*.stop_grace_period", Mapped, "stop_grace"},
	{"services.*.stop_signal", Same, "stop_signal"},
	{"services.*.storage_opt", Ignored, "set it for Docker on the nodes"},
	{"services.*.sysctls", Same, "sysctls"},
	{"services.*.tmpfs", Mapped, "mounts = [tmpfs(...)]"},
	{"services.*.tty", Same, "tty"},
	{"services.*.ulimits", Same, "ulimits"},
	{"services.*.ulimits.*.hard", Same, "ulimits"},
	{"services.*.ulimits.*.soft", Same, "ulimits"},
	{"services.*.umask", Ignored, "let the program set it"},
	{"services.*.use_api_socket", Todo, "add `/var/run/docker.sock:/var/run/docker.sock` to `volumes:`"},
	{"services.*.user", Same, "user"},
	{"services.*.userns_mode", Ignored, "set it for Docker on the nodes"},
	{"services.*.uts", Ignored, "tasks have a host name of their own"},
	{"services.*.volumes", Mapped, "mounts = [mount(...), bind(...), tmpfs(...)]; files of the project: configs"},
	{"services.*.volumes.bind", Mapped, "bind()"},
	{"services.*.volumes.bind.create_host_path", Mapped, "bind(create = True)"},
	{"services.*.volumes.bind.propagation", Ignored, "mounts are private"},
	{"services.*.volumes.bind.recursive", Ignored, "mounts are recursive"},
	{"services.*.volumes.bind.selinux", Ignored, "label the path on the node"},
	{"services.*.volumes.consistency", Ignored, "it is for Docker Desktop"},
	{"services.*.volumes.image", Todo, "copy the files into your image"},
	{"services.*.volumes.read_only", Same, "read_only"},
	{"services.*.volumes.source", Mapped, "the volume, or the path"},
	{"services.*.volumes.target", Mapped, "the path in the task"},
	{"services.*.volumes.tmpfs", Mapped, "tmpfs()"},
	{"services.*.volumes.tmpfs.mode", Same, "tmpfs(mode = ...)"},
	{"services.*.volumes.tmpfs.size", Mapped, "tmpfs(size = ...)"},
	{"services.*.volumes.type", Mapped, "mount(), bind() or tmpfs()"},
	{"services.*.volumes.volume", Mapped, "mount()"},
	{"services.*.volumes.volume.labels", Ignored, "volumes have no labels"},
	{"services.*.volumes.volume.nocopy", Ignored, "a new volume gets the files of the image"},
	{subpathKey, Todo, "use a volume of its own"},
	{"services.*.volumes_from", Mapped, "the mounts of those services, without the volumes of their images"},
	{"services.*.working_dir", Mapped, "workdir"},
}

// Unknown reports whether the Compose Specification has no key with this path. hint may suggest another one.
func Unknown(path []string) (hint string, unknown bool) {
	parent, closed := pattern(path[:len(path)-1])
	name := lastKey(path)
	key, _ := pattern(path)
	if rows[key] != nil || strings.HasPrefix(name, "x-") {
		return "", false
	}
	takesAnyKey := parent != "" && !closed
	if takesAnyKey || slices.Contains(named, parent) {
		return "", false
	}
	var known []string
	prefix := strings.TrimPrefix(parent+".", ".")
	for k := range rows {
		if rest, ok := strings.CutPrefix(k, prefix); ok && !strings.Contains(rest, ".") && rest != "*" {
			known = append(known, rest)
		}
	}
	if len(known) == 0 { // the parent takes no keys at all, which is for Compose's parser to report
		return "", false
	}
	slices.Sort(known)
	if near := spelling.Nearest(name, known); near != "" {
		hint = fmt.Sprintf("did you mean %q?", near)
	}
	return hint, true
}
