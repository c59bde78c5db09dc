package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"orch/cmd/e2e"
	"orch/internal/restic/restictest"
)

// fault is a row of the table that TestProblems injects. Each has its own stack with the service web, and a client.
type fault struct {
	name  string // also that of its stack
	round round
	on    place // where its task runs
	// service has further arguments of its service. They may use the variables of faultPlaybook.
	service string
	// prepare, if set, runs before the stack is deployed.
	prepare, inject, heal func(*trial)
	// remove, if set, runs once the doctor has seen it healed, and removes what later faults must not hit.
	remove func(*trial)
	// The doctor must name the cause with this code and this text. Without a code, it must not mention the stack.
	code, cause string
	// first is the type of the first message to a default webhook. Without one, there must be no message.
	first string
	// also is the type of a message about another risk that the fault brings, if any.
	also string
	// mayRepeat is set if its node may have had an outage within 10 minutes. Its first message is then problem.raised.
	mayRepeat bool
	// isHarmless is set if no request may fail.
	isHarmless bool
}

// A round is a set of faults that are injected together. Problems of nodes that begin together are one message, so each
// needs its own round, unless an event announces it.
type round int

const (
	ofServices round = iota
	ofLeader         // begins while the faults of services last, and is healed with them
	ofOutages
	ofDisk
	ofSlowness
	ofFirewall
	ofPort // between two rounds with the same code, whose messages would be confused
	ofRuleset
	ofReadOnly
	ofForwarding // not next to ofRuleset, which has the same code
	ofHang       // last, as its host can't boot again
	rounds
)

// A place is the part that a host plays.
type place int

const (
	home        place = iota // never fails; the client and the command line use it
	firstLeader              // leads until it is rebooted
	spare
)

const (
	raised    = "problem.raised"
	checked   = `health = health.http("/health", port = 8888, interval = "2s")`
	hasWorker = `env = {"FAULT": "workers"}`

	rootOfTmpfsFull = `/proc/$(docker inspect -f '{{.State.Pid}}' $(docker ps -qf name=orch-tmpfs-full-))/root`
)

var faults = []fault{
	{
		name:   "other-port",
		inject: releases(`env = {"PORT": "3000"}`, "Warning: web: port 8888 is closed"), heal: releases(""),
		code: "not_listening", cause: "the program listens on [::]:3000", first: raised,
	},
	{
		name:   "loopback",
		inject: releases(`env = {"LISTEN_IP": "127.0.0.1"}`, "Warning: web: port 8888 is closed"), heal: releases(""),
		code: "not_listening", cause: "listen on 0.0.0.0 instead of 127.0.0.1", first: raised,
	},
	{
		name: "bad-release", service: checked,
		inject: releases(`env = {"FAULT": "errors"}, update = rollout()`, "Warning: web: the new version has failed"),
		heal:   func(f *trial) { f.orch("rollback", f.name, "--yes") },
		code:   "requests_failing", cause: "responded with status 500", first: raised,
	},
	{
		name: "rolled-back", service: checked,
		inject: func(f *trial) {
			if f.deployCommand(`env = {"FAULT": "crash"}`).Run() == nil {
				f.Error("a release that crashes was deployed")
			}
		},
		heal: releases(`env = {"TAG": "fixed"}`),
		code: "release_failed", cause: "rolled back", first: "release.rolled_back",
	},
	{
		name:   "hang",
		inject: behaves("hang"), heal: behaves(""),
		code: "requests_failing", cause: "did not respond before the client gave up", first: raised,
	},
	{
		name: "memory-limit", service: hasWorker,
		inject: releases(`resources = resources(memory_limit = "24Mi")`),
		heal:   releases(`resources = resources(memory_limit = "256Mi")`),
		code:   "out_of_memory", cause: "raise its memory_limit of 24", first: raised,
	},
	{
		name: "pids-limit", service: hasWorker,
		inject: releases(`resources = resources(pids = 30)`), heal: releases(`resources = resources(pids = 300)`),
		code: "out_of_pids", cause: "the limit on processes and threads", first: raised,
	},
	{
		name: "tmpfs-full", service: `shm_size = "1Mi"`, isHarmless: true,
		inject: runs("! cat /dev/zero >" + rootOfTmpfsFull + "/dev/shm/filler"),
		heal:   runs("rm " + rootOfTmpfsFull + "/dev/shm/filler"),
		code:   "limit_reached", cause: "files in /dev/shm of web.1 use all", first: raised,
	},
	{
		name:   "paused",
		inject: runs("docker pause $(docker ps -qf name=orch-paused-)"),
		heal:   runs("docker unpause $(docker ps -qf name=orch-paused-)"),
		code:   "task_paused", cause: "something other than orch has paused web.1", first: raised,
	},
	{
		name: "warning", service: checked, // without a check, a new task may get requests before it listens
		inject: releases(`health = health.cmd(["/testserver", "echo", "orch-warning: the index is stale"])`),
		heal:   releases(""), code: "task_warning", cause: "web.1: the index is stale", first: raised, isHarmless: true,
	},
	{
		name: "crash-loop", service: checked,
		inject: behaves("crash"), heal: behaves(""),
		code: "service_unready", cause: "crashed on purpose; exited with code 1", first: raised,
	},
	{
		name:   "keeps-crashing",
		inject: releases(`env = {"FAULT": "flaky"}`), heal: releases(""),
		code: "task_restarting", cause: "web.1 has failed at least", first: raised,
	},
	{
		name: "unhealthy", service: checked,
		inject: behaves("unhealthy"), heal: behaves(""),
		code: "service_unready", cause: "/health: 500 Internal Server Error", first: raised,
	},
	{
		name:    "busy",
		service: `health = health.http("/health", port = 8888, interval = "2s", timeout = "2s"), replicas = 2`,
		inject:  behaves("busy"),
		heal: func(f *trial) {
			if n := f.failures.Load(); n > 0 {
				f.Errorf("%d requests have failed while only the health check timed out", n)
			}
			for _, name := range []string{"web", "tasks.web"} { // through another node, and from there by name
				url := fmt.Sprintf("http://%s:%d/ask?url=http://%s:8888/", f.places[spare].Addr, f.port, name)
				if r, err := e2e.Impatient.Get(url); err != nil || r.Body.Close() != nil || r.StatusCode != 200 {
					f.Errorf("GET %s: %v, %v", url, r, err)
				}
			}
			f.setFault(f.name, "")
		},
		code: "service_unready", cause: "orch keeps sending traffic", first: raised,
	},
	{
		name: "no-primary",
		service: `ports = [port(8888, publish = published, role = "primary")], replicas = 2,
    roles = {"primary": role(health.cmd(["/testserver", "get", "http://127.0.0.1:8888/health"], interval = "2s"),
        single = True)}, env = {"FAULT_FILE": "/faults/no-primary-" + task.slot}`,
		prepare: func(f *trial) { f.setFault("no-primary-2", "unhealthy") },
		inject:  func(f *trial) { f.setFault("no-primary-1", "unhealthy") },
		heal:    func(f *trial) { f.setFault("no-primary-2", "") },
		code:    "role_vacant", cause: `no task has the role "primary"`, first: raised,
	},
	{
		name: "volume-deleted", service: `mounts = [mount(volume("data", backup = False), "/data")]`,
		inject: func(f *trial) { // Docker only deletes a volume that no container has
			f.orch("stack", "stop", f.name)
			f.Eventually("the volume is deleted", func() bool {
				return e2e.On(f.T, f.host, "docker", "volume", "rm", "orch_volume-deleted_data").Run() == nil
			})
			f.injected = time.Now()
			_ = f.Command(f.host, "stack", "start", f.name, "--timeout", "1s").Run() // it can't converge
		},
		heal: func(f *trial) { f.orch("volume", "abandon", f.name+"/data", "--yes") },
		code: "volume_unusable", cause: "orch volume abandon volume-deleted/data", first: "volume.missing",
	},
	{
		name: "backup-fails", service: `mounts = [mount(volume("data", backup = backup("disk")), "/data")]`,
		prepare: func(f *trial) {
			restictest.Need(f.T)
			folder := filepath.Join(f.Dir, "backups")
			e2e.Must(f.T, os.Mkdir(folder, 0o755))
			f.orch("backup", "target", "add", "disk", folder, "--save-key", folder+".key")
		},
		inject: func(f *trial) {
			f.orch("backup", "run", f.name+"/data")
			f.shellOn(f.host, "cd "+f.Dir+"/backups; mv volumes away; touch volumes")
			f.injected = time.Now()
			f.orch("backup", "run", f.name+"/data", "--detach")
		},
		heal: func(f *trial) {
			f.shellOn(f.host, "cd "+f.Dir+"/backups; rm volumes; mv away volumes")
			f.orch("backup", "run", f.name+"/data")
		},
		remove: func(f *trial) { // a leader that crashes while it backs up its state leaves a lock for 30 minutes
			f.deploy(`mounts = [mount(volume("data", backup = False), "/data")]`)
			f.orch("backup", "target", "rm", "disk", "--yes")
		},
		code: "backup_unhealthy", cause: "not a directory", first: "backup.failed",
	},
	{
		name: "maintenance-page", service: `routes = [route("maintenance-page.example.com", tls = "off")]`,
		prepare: func(f *trial) { f.port = 80 },
		inject:  func(f *trial) { f.orch("route", "maintenance", "on", f.name+".example.com") },
		heal:    func(f *trial) { f.orch("route", "maintenance", "off", f.name+".example.com") },
		code:    "in_maintenance", cause: "maintenance-page.example.com",
	},
	{
		name:   "own-maintenance",
		inject: behaves("maintenance"), heal: behaves(""),
	},
	{
		name: "planned-reboot", round: ofLeader, on: firstLeader,
		service: `mounts = [mount(volume("data", backup = False), "/data")]`,
		inject: func(f *trial) {
			if lead, _ := f.Leader(); lead != f.host {
				f.Errorf("%s leads, so a reboot of %s doesn't change the leader", lead.Name, f.host.Name)
			}
			f.shutDown()
		},
		heal: func(f *trial) { f.boot(); f.activate() },
		code: "node_down", cause: "it is drained",
	},
	{
		name: "node-crash", round: ofOutages, on: spare,
		inject: (*trial).crash, heal: func(f *trial) { f.boot(); f.Start(f.host) },
		code: "node_down", cause: "it has been down", first: "node.down", also: "quorum.at_risk",
	},
	{
		name: "docker-stopped", round: ofOutages, on: firstLeader,
		inject: func(f *trial) { e2e.Must(f.T, f.host.StopDocker(f.Context())) },
		heal:   func(f *trial) { e2e.Must(f.T, f.host.StartDocker(f.Context())) },
		code:   "runtime_unusable", cause: "Docker can't be used", first: "node.runtime_down",
	},
	{
		name: "disk-full", round: ofDisk, on: spare,
		service: `env = {"FAULT": "journal"}, mounts = [bind("/var/srv/journal", "/data")]`,
		prepare: func(f *trial) { // the engine and the service share a small disk
			f.shutDown()
			f.boot()
			f.shellOn(f.host, `cp -a /var/lib/orch /tmp/orch; mount -t tmpfs -o size=400m,mode=700 small /var/lib/orch
				cp -a /tmp/orch/. /var/lib/orch; mkdir -p /var/lib/orch/journal /var/srv/journal
				mount --bind /var/lib/orch/journal /var/srv/journal`)
			f.activate()
		},
		inject: runs("! cat /dev/zero >/var/lib/orch/filler"), heal: runs("rm /var/lib/orch/filler"),
		code: "disk_full", cause: "the disk of /var/lib/orch is full", first: raised,
	},
	{
		name: "docker-read-only", round: ofReadOnly, on: spare, mayRepeat: true,
		prepare: func(f *trial) {
			f.orch("node", "drain", f.host.Name, "--stop", "--wait")
			// Docker 20.10 panics at its start if it was stopped while it removed a network, which it hides from
			// its list (reservePools in moby/libnetwork). A drained node needs none of its networks.
			f.besideDocker(`rm /var/lib/docker/network/files/local-kv.db
				for bridge in $(ip -br link show type bridge | cut -d ' ' -f 1); do ip link delete $bridge; done
				mkfs.ext4 -qd /var/lib/docker /tmp/docker.img 2G
				mount -o loop /tmp/docker.img /var/lib/docker`)
			f.orch("node", "activate", f.host.Name)
			f.awaitHealth(f.world) // the tasks of earlier rounds must start before the disk fails
		},
		inject: func(f *trial) {
			f.shellOn(f.host, `device=$(findmnt -no SOURCE /var/lib/docker | tail -n 1)
				losetup -nO BACK-FILE $device | grep -q docker.img
				mount -o remount,abort /var/lib/docker`)
			f.deploy("constraints = [], replicas = 3")
		},
		heal: func(f *trial) { f.besideDocker("umount -l /var/lib/docker") },
		code: "runtime_unusable", cause: "the disk of /var/lib/docker takes no writes", first: "node.runtime_down",
	},
	{
		name: "docker-slow", round: ofSlowness, on: spare, isHarmless: true,
		service: `health = health.cmd(["/testserver", "get", "http://127.0.0.1:8888/health"], timeout = "1s")`,
		inject: func(f *trial) {
			e2e.Must(f.T, f.host.ThrottleDocker(10))
			f.deploy("replicas = 4")
		},
		heal: func(f *trial) { e2e.Must(f.T, f.host.ThrottleDocker(1000)) },
	},
	{
		name: "port-taken", round: ofPort,
		inject: func(f *trial) {
			f.deploy("ports = []")
			for _, h := range f.Hosts {
				f.shellOn(h, fmt.Sprintf(`while ss -Hltn sport = %d | grep -q .; do :; done
					PORT=%[1]d FAULT=errors %s/testserver >/dev/null 2>&1 & echo $! >/tmp/other.pid
					until ss -Hltn sport = %[1]d | grep -q .; do :; done`, f.port, f.Dir))
			}
			f.injected = time.Now()
			_ = f.deployCommand("", "--timeout", "20s").Run() // whether it waits for the port isn't the subject here
		},
		heal: func(f *trial) {
			for _, h := range f.Hosts {
				f.shellOn(h, "kill $(cat /tmp/other.pid)")
			}
		},
		code: "port_taken", cause: "orch can't listen on the published port", first: raised,
	},
	{
		name: "firewall", round: ofFirewall, service: `mode = "global", constraints = []`,
		inject: func(f *trial) { f.dropMesh("-I") }, heal: func(f *trial) { f.dropMesh("-D") },
		code: "network_failing", cause: "allow UDP to", first: raised,
	},
	{
		name: "flush-ruleset", round: ofRuleset, on: spare,
		inject: runs(`iptables-save >/tmp/rules
			nft flush ruleset; if iptables --version | grep -q legacy; then iptables -t nat -F; fi`),
		heal: runs("iptables-restore </tmp/rules"), // restarting Docker, as advised, would send messages of its own
		code: "network_failing", cause: "Docker's NAT rule is missing", first: raised,
	},
	{
		name: "no-forwarding", round: ofForwarding, on: spare, isHarmless: true,
		inject: runs("echo 0 >/proc/sys/net/ipv4/ip_forward"), heal: runs("echo 1 >/proc/sys/net/ipv4/ip_forward"),
		code: "network_failing", cause: "IP forwarding is off", first: raised,
	},
	{
		name: "disk-hangs", round: ofHang, on: firstLeader, mayRepeat: true,
		prepare: func(f *trial) {
			f.shutDown()
			f.boot()
			e2e.Must(f.T, f.host.OwnDisk(f.Context()))
			f.activate()
			f.takeLead()
			f.Deploy("bystander", fmt.Sprintf(`constraints = ["node.hostname == %s"]`, f.places[home].Name))
		},
		inject: func(f *trial) {
			var err error
			f.thaw, err = f.host.Freeze()
			e2e.Must(f.T, err)
			f.Cleanup(func() { e2e.Must(f.T, f.thaw()) })
			f.shellOn(f.places[home], "docker kill $(docker ps -qf name=orch-bystander-)")
			f.await("it is replaced", func() bool { return len(f.Containers("bystander", f.places[home])) > 0 })
			f.orch("node", "label", f.host.Name, "disk=hangs")
			f.awaitDoctor(f.T, "name the engine", func(r diagnosis) bool {
				return strings.Contains(fmt.Sprint(r.Problems), "engine_unfit node "+f.host.Name)
			})
			spread := fmt.Sprintf(`stack("spread", services = [service("web", image = %q, replicas = 3)])`, e2e.Image)
			f.orch("deploy", "--yes", f.playbook("spread", spread)) // the task for that host has to move
		},
		heal: func(f *trial) { e2e.Must(f.T, f.thaw()) },
		code: "runtime_unusable", cause: "takes no writes: it hangs", first: "node.runtime_down",
	},
}

// releases returns a step that deploys the service with further arguments. That must exit with 0, and print the texts.
func releases(more string, texts ...string) func(*trial) {
	return func(f *trial) { e2e.Says(f.T, f.deploy(more), texts...) }
}

// behaves returns a step that changes the fault of the running program, as described in the command testserver.
func behaves(how string) func(*trial) { return func(f *trial) { f.setFault(f.name, how) } }

// runs returns a step that runs a script on the task's host.
func runs(script string) func(*trial) { return func(f *trial) { f.shellOn(f.host, script) } }

func (f *trial) setFault(file, how string) {
	e2e.Must(f.T, os.WriteFile(filepath.Join(f.Dir, "faults", file), []byte(how), 0o644))
}

// dropMesh inserts or deletes the rules that drop the overlay's traffic between the task's host and another one.
func (f *trial) dropMesh(flag string) {
	f.shellOn(f.host, fmt.Sprintf(`iptables %s INPUT -s %s -p udp --dport 4749 -j DROP
		iptables %[1]s OUTPUT -d %[2]s -p udp --dport 4749 -j DROP`, flag, f.places[spare].Addr))
}

// takeLead makes the task's host the leader. An engine whose log is missing is unfit, and hands over to one that isn't.
func (f *trial) takeLead() {
	for lead, _ := f.Leader(); lead != f.host; lead, _ = f.Leader() {
		f.shellOn(lead, "mv /var/lib/orch/raft.db /var/lib/orch/away")
		f.Eventually("another engine leads", func() bool { next, _ := f.Leader(); return next != lead })
		f.shellOn(lead, "mv /var/lib/orch/away /var/lib/orch/raft.db")
	}
	f.awaitHealth(f.world)
}

// besideDocker runs a script on the task's host while its Docker is stopped.
func (f *trial) besideDocker(script string) {
	e2e.Must(f.T, f.host.StopDocker(f.Context()))
	f.shellOn(f.host, script)
	e2e.Must(f.T, f.host.StartDocker(f.Context()))
}

func (f *trial) crash() {
	e2e.Must(f.T, f.host.Crash())
	f.isCrashed = true
}

func (f *trial) boot() {
	f.isCrashed = false
	e2e.Must(f.T, f.host.Boot(f.hostsContext))
}

// shutDown begins a planned reboot of the task's host.
func (f *trial) shutDown() {
	f.orch("node", "drain", f.host.Name, "--stop", "--wait")
	f.crash()
}

// activate ends a planned reboot once the host has booted.
func (f *trial) activate() {
	f.Start(f.host)
	f.Whole()
	f.orch("node", "activate", f.host.Name)
}
