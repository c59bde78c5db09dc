package builtins

import "strings"

// elsewhere maps the parameters of `docker run` and Compose that service() and
// job() don't take to advice on what to use instead.
var elsewhere = map[string]string{}

func init() {
	for _, hint := range []struct{ words, text string }{
		{"environment e envs", "use env = {...}"},
		{"env_file", "use env, or a config with path"},
		{"volumes volume v mount volumes_from", "use mounts = [mount(...), bind(...), tmpfs(...)]"},
		{"tmpfs", "use mounts = [tmpfs(...)]"},
		{"network net", "use networks = [network(...)]"},
		{"network_mode", "orch has none of Docker's network modes; use networks, " +
			`or runtime = "process" for the host's network`},
		{"publish p expose publish_all", "use ports = [port(TARGET, publish = PORT)]"},
		{"healthcheck health_cmd", "use health = health.http/tcp/cmd(...)"},
		{"deploy", "use replicas, resources, update, restart and constraints directly"},
		{"placement", "use constraints, spread and max_per_node"},
		{"affinity pod_affinity", "use near for the nodes of another service, and constraints for labels of nodes"},
		{"init_containers initContainers", "use sidecars, or a job that the service depends on"},
		{"scale", "use replicas"},
		{"restart_policy", "use restart = restart(...)"},
		{"update_config", "use update = rollout(...)"},
		{"rollback_config", "use rollback = rollout(...)"},
		{"working_dir w", "use workdir"},
		{"stop_grace_period stop_timeout", "use stop_grace"},
		{"memory mem_limit m", "use resources = resources(memory_limit = ...); memory = ... reserves it"},
		{"memory_reservation mem_reservation", "use resources = resources(memory = ...)"},
		{"cpus cpu_quota", "use resources = resources(cpus_limit = ...); cpus = ... reserves them"},
		{"cpu_shares cpuset_cpus cpuset", "use resources = resources(cpus = ..., cpus_limit = ...)"},
		{"pids_limit", "use resources = resources(pids = ...)"},
		{"memory_swap memory_swappiness memswap_limit oom_kill_disable oom_score_adj blkio_weight device_read_bps " +
			"device_write_bps device_cgroup_rules cgroup_parent cgroupns",
			"orch doesn't support this resource control of Docker"},
		{"logging log_driver log_opt", `use log = {"driver": ..., "options": {...}}`},
		{"label", "use labels"},
		{"pull_policy", "use pull"},
		{"add_host", `use extra_hosts = {"NAME": "ADDRESS"}`},
		{"dns_opt", `write the whole file: config(..., path = "/etc/resolv.conf")`},
		{"network_alias", "use aliases"},
		{"links link",
			"services on one network find each other by name; use x.url(port) or x.host"},
		{"container_name", "each task has a name of its own, as a service can have many"},
		{"ip ip6 mac_address", "orch doesn't support fixed addresses for containers"},
		{"uts userns userns_mode isolation",
			"orch doesn't support sharing or choosing Docker's namespaces"},
		{"pid_mode", `use pid = "host"`},
		{"ipc_mode", `use ipc = "host"`},
		{"platform", `use constraints = ["node.arch == ..."]`},
		{"storage_opt domainname cidfile detach_keys sig_proxy disable_content_trust",
			"orch doesn't support this option of `docker run`"},
		{"interactive i stdin_open", "use stdin = True"},
		{"rm detach d attach",
			"orch runs every task in the background and removes it itself"},
		{"build", `use image = build(".")`},
		{"profiles extends", "playbooks are Starlark: use an if, or a function"},
	} {
		for _, word := range strings.Fields(hint.words) {
			elsewhere[word] = hint.text
		}
	}
}
