package compose_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"orch/playbooks/compose"
)

// samples are values of a service's keys, for TestNothingIsLost.
var samples = map[string]string{
	"cap_add": "[NET_ADMIN]", "cap_drop": "[ALL]", "command": "run", "configs": "[app]", "container_name": "box",
	"cpu_count": "2", "cpus": "0.5", "depends_on": "[db]", "deploy": "{replicas: 2}", "devices": "[/dev/dri]",
	"entrypoint": "/run", "env_file": "web.env", "environment": "{A: b}", "expose": "[80]", "gpus": "all",
	"healthcheck": "{test: x}", "hostname": "box", "init": "true", "labels": "{a: b}", "links": "[db]",
	"logging": "{driver: syslog}", "mem_limit": "1g", "mem_reservation": "1g", "network_mode": "host",
	"networks": "[back]", "pids_limit": "5", "platform": "linux/arm64", "ports": `["80:80"]`, "privileged": "true",
	"profiles": "[debug]", "pull_policy": "always", "read_only": "true", "restart": "always", "scale": "2",
	"secrets": "[token]", "security_opt": "[a]", "shm_size": "64m", "stop_grace_period": "1s", "stop_signal": "SIGINT",
	"sysctls": "{net.core.somaxconn: 1}", "tmpfs": "/tmp", "tty": "true", "ulimits": "{nproc: 5}", "user": "me",
	"volumes": `["data:/data"]`, "working_dir": "/app", "build": ".", "extends": "{service: other}",
	// with no effect, or to do
	"annotations": "{a: b}", "attach": "true", "blkio_config": "{weight: 5}", "cgroup": "host", "cgroup_parent": "x",
	"cpu_percent": "5", "cpu_period": "5", "cpu_quota": "5", "cpu_rt_period": "5", "cpu_rt_runtime": "5",
	"cpu_shares": "5", "cpuset": "0", "credential_spec": "{file: a}",
	"develop":             "{watch: [{path: ., action: sync, target: /}]}",
	"device_cgroup_rules": `["c 1:3 mr"]`, "dns": "1.1.1.1", "dns_opt": "[a]", "dns_search": "a", "domainname": "a",
	"external_links": "[a]", "extra_hosts": `["a:1.1.1.1"]`, "group_add": "[a]", "ipc": "host", "isolation": "a",
	"label_file": "a", "mac_address": "a", "mem_swappiness": "5", "memswap_limit": "1g", "models": "[a]",
	"oom_kill_disable": "true", "oom_score_adj": "5", "pid": "host", "post_start": "[{command: a}]",
	"pre_start": "[{command: a}]", "pre_stop": "[{command: a}]", "provider": "{type: a}", "pull_refresh_after": "1h",
	"runtime": "a", "stdin_open": "true", "storage_opt": "{size: 1g}", "umask": "22", "use_api_socket": "true",
	"userns_mode": "host", "uts": "host", "volumes_from": "[db]",
}

// withoutEffect are the keys that Compose itself ignores when it starts a container on Linux.
var withoutEffect = []string{"attach", "cpu_percent", "cpu_period", "credential_spec", "develop", "isolation"}

// TestNothingIsLost adds each key of a service to a small project. The playbook changes, or a note or an error names
// the key's line.
func TestNothingIsLost(t *testing.T) {
	const base = `
  db:
    image: db:1
  other:
    image: other:1
    environment: {DB_HOST: box}
networks: {back: }
volumes: {data: }
secrets: {token: {file: ./token}}
configs: {app: {file: ./app}}
`
	with := func(line string) (playbook, notes string) {
		dir := filepath.Join(t.TempDir(), "shop")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for name, text := range map[string]string{
			"compose.yml": "services:\n  web:\n    image: web:1\n    " + line + base,
			"web.env":     "C=d\n", "app": "x", "token": "y",
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		return imported(t, dir, "")
	}
	plain, _ := with("")
	for _, r := range compose.Support() {
		key, ok := strings.CutPrefix(r.Key, "services.*.")
		if !ok || strings.Contains(key, ".") || key == "image" {
			continue
		}
		if samples[key] == "" {
			t.Errorf("add a sample of %s", key)
			continue
		}
		playbook, notes := with(key + ": " + samples[key])
		if playbook == plain && !slices.Contains(withoutEffect, key) && !strings.Contains(notes, "compose.yml:4:") {
			t.Errorf("%s: %s is lost: %s", key, samples[key], notes)
		}
	}
}
