package vm_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

// TestRealMachines follows one cluster through its life. Each step builds on those before it.
func TestRealMachines(t *testing.T) {
	l := newLab(t)
	l.v1, l.v2 = l.newGuest(t, 1, 1), l.newGuest(t, 2, 1)
	l.write(t, "hosts.txt", fmt.Sprintf("%s name=v1 role=engine\n%s name=v2 role=worker\n", l.v1.addr, l.v2.addr))
	for _, g := range l.guests() {
		g.waitForBoot(t)
	}
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"kernel WireGuard", l.kernelWireGuard},
		{"bootstrap opens hand-written firewalls", l.handWrittenFirewalls},
		{"bootstrap through sudo and ufw", l.bootstrap},
		{"a private image after docker login", l.privateImage},
		{"traffic through the mesh and ufw", l.traffic},
		{"a process under the unit", l.process},
		{"reboot", l.reboot},
		{"power cut", l.powerCut},
		{"firewalld", l.firewalld},
		{"join by hand", l.joinByHand},
		{"init by hand", l.initByHand},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (l *lab) kernelWireGuard(t *testing.T) {
	l.v2.upload(t, "wireguard.test", "/root")
	out := l.v2.run(t, "/root/wireguard.test -test.v -test.run '^TestKernel'")
	if !strings.Contains(out, "--- PASS") || strings.Contains(out, "--- SKIP") {
		t.Errorf("the tests did not run:\n%s", out)
	}
}

const bootstrap = "bootstrap -F ssh_config hosts.txt"

// firewallCommands returns what bootstrap says to run, by host.
func (l *lab) firewallCommands(t *testing.T) map[string][]string {
	t.Helper()
	out, _ := l.tryOrch(t, bootstrap+" --dry-run -o json") // it fails while the engine's port is closed
	contains(t, out, `"op":"look"`)
	commands := map[string][]string{}
	for line := range strings.Lines(out) {
		var finding struct {
			Host     string
			Commands []string
		}
		if json.Unmarshal([]byte(line), &finding) == nil && len(finding.Commands) > 0 {
			commands[finding.Host] = finding.Commands
		}
	}
	return commands
}

// openFirewalls runs the commands that bootstrap prints, which must be those of a program and leave nothing to do.
func (l *lab) openFirewalls(t *testing.T, programs map[*guest]string) {
	t.Helper()
	commands := l.firewallCommands(t)
	for g, program := range programs {
		script := strings.Join(commands[g.name], "\n")
		if !strings.HasPrefix(script, program+" ") {
			t.Fatalf("want commands of %s for %s, got %q", program, g.name, commands)
		}
		g.run(t, script)
	}
	if left := l.firewallCommands(t); len(left) > 0 {
		t.Fatalf("after %q, bootstrap still wants %q", commands, left)
	}
}

func (l *lab) handWrittenFirewalls(t *testing.T) {
	l.v1.run(t, `iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
		iptables -A INPUT -p tcp --dport 22 -j ACCEPT; iptables -A INPUT -j REJECT`)
	l.v2.run(t, `nft 'table inet mine { chain in4 {
		type filter hook input priority 0; policy drop; ct state established accept; tcp dport 22 accept; }; }'`)
	l.openFirewalls(t, map[*guest]string{l.v1: "iptables", l.v2: "nft"})
	l.v1.run(t, "iptables -F INPUT")
	l.v2.run(t, "nft delete table inet mine")
}

func (l *lab) bootstrap(t *testing.T) {
	for _, g := range l.guests() {
		g.run(t, "ufw allow 22,5000,8080/tcp; ufw --force enable")
	}
	l.openFirewalls(t, map[*guest]string{l.v1: "ufw", l.v2: "ufw"})
	// Docker is installed, so it only has to be started. The guests reach no package source.
	l.v2.run(t, "systemctl stop docker docker.socket")
	contains(t, l.orch(t, bootstrap+" --install-docker --install-restic=false"), "start Docker")
	for _, g := range l.guests() {
		g.run(t, "systemctl is-enabled orch; systemctl is-active orch")
	}
	contains(t, l.orch(t, bootstrap), "v1: done: nothing to do", "v2: done: nothing to do")
}

// playbook starts its servers through a mounted script, which the image's only program interprets.
const playbook = `
start = config("start", content = "#!/testserver\n", mode = 0o555)

def server(name, node, **more):
    return service(name, image = "v1:5000/private/app:1", constraints = ["node.hostname == " + node],
                   entrypoint = ["/start"], configs = [start],
                   env = {"TAG": name + "-" + param_tag}, health = health.http("/health", port = 8888),
                   update = rollout(monitor = "1s"), **more)

param_tag = param("tag", default = "1")
stack("app", services = [server("client", "v1", ports = [port(8888, publish = 8080)]), server("web", "v2")])
`

// privateImage pushes an image to a real registry that wants a password, so that only the registry has it.
func (l *lab) privateImage(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("s3cret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	l.v1.run(t, fmt.Sprintf(`echo 'ann:%s' >/etc/docker/registry/users
		echo '{version: 0.1, storage: {filesystem: {rootdirectory: /var/lib/docker-registry}}, http: {addr: ":5000"},
			auth: {htpasswd: {realm: test, path: /etc/docker/registry/users}}}' >/etc/docker/registry/config.yml
		systemctl enable --now docker-registry`, hash))
	for _, g := range l.guests() {
		g.run(t, `echo '{"insecure-registries": ["v1:5000"]}' >/etc/docker/daemon.json; systemctl reload docker`)
		g.until(t, "echo s3cret | docker login -u ann --password-stdin v1:5000")
	}
	l.v1.upload(t, "testserver", "/root/image")
	l.v1.run(t, `tar -C /root/image -c . | docker import -c 'ENTRYPOINT ["/testserver"]' - v1:5000/private/app:1
		docker push v1:5000/private/app:1; docker rmi v1:5000/private/app:1`)
	l.write(t, "app.star", playbook)
	l.orch(t, "deploy app.star")
}

// serves waits until the client on v1 reaches the task on v2 by its name, and that has a tag.
func (l *lab) serves(t *testing.T, tag string) {
	t.Helper()
	until(t, "web-"+tag, func() (string, error) {
		return l.v1.try(t.Context(), nil, "curl -sS -m 20 'http://v2:8080/ask?url=http://web:8888/'")
	})
}

func (l *lab) traffic(t *testing.T) {
	l.serves(t, "1")
	for _, g := range l.guests() {
		contains(t, g.run(t, "ip -d link show type wireguard"), "orchw")
		g.run(t, "ufw reload")
	}
	l.serves(t, "1")
	until(t, "", func() (string, error) { return l.tryOrch(t, "network check") })
}

func (l *lab) process(t *testing.T) {
	l.write(t, "p.star", `stack("p", services = [service("app", runtime = "process",
    constraints = ["node.hostname == v2"],
    command = ["sh", "-c", 'echo "pid=$$ HOME=$HOME score=$(cat /proc/$$/oom_score_adj)"; exec sleep 9999'],
    resources = resources(memory_limit = "64Mi"), update = rollout(monitor = "1s"))])`)
	l.orch(t, "deploy p.star")
	until(t, "HOME=/root score=0", func() (string, error) { return l.tryOrch(t, "logs p") }) // it may not have printed
	log := l.orch(t, "logs p")
	pid := regexp.MustCompile(`pid=(\d+)`).FindStringSubmatch(log)
	if pid == nil {
		t.Fatal(log)
	}
	// Neither a reload of systemd nor a restart of orch touches the task or its limit.
	contains(t, l.v2.run(t, `systemctl daemon-reload; systemctl restart orch
		cgroup=$(cut -d: -f3 /proc/`+pid[1]+`/cgroup); echo "$cgroup"; cat "/sys/fs/cgroup$cgroup/memory.max"
		systemctl show -p Delegate "$(basename "$(dirname "$cgroup")")"; [ ! -e /sys/fs/cgroup/orch ]`),
		"/system.slice/orch-p-app.1-1-", "\n67108864\n", "Delegate=yes")
	until(t, "/system.slice/orch-p-app.1-1-", func() (string, error) {
		return l.tryOrch(t, "exec p/app -- cat /proc/self/cgroup")
	})
	contains(t, l.v2.run(t, "cat /proc/$(systemctl show --value -p MainPID orch)/oom_score_adj"), "-500")
	l.orch(t, "stack rm -y p")
	l.v2.until(t, `[ -z "$(systemctl list-units --all --no-legend 'orch-*')" ]`)
}

func (l *lab) reboot(t *testing.T) {
	reboot(t, l.v1, l.v2)
	l.serves(t, "1")
}

func (l *lab) powerCut(t *testing.T) {
	l.orch(t, "deploy app.star --set tag=2")
	for _, g := range l.guests() {
		g.cutPower()
	}
	for _, g := range l.guests() {
		g.switchOn(t)
	}
	l.serves(t, "2")
	until(t, "", func() (string, error) { return l.tryOrch(t, "plan app.star --set tag=2") }) // 0: no changes
}

func (l *lab) firewalld(t *testing.T) {
	l.v2.run(t, `ufw --force disable; systemctl start firewalld
		firewall-cmd --permanent --add-port=8080/tcp; firewall-cmd --reload`)
	l.openFirewalls(t, map[*guest]string{l.v2: "firewall-cmd"})
	// Docker only notices firewalld when it starts.
	until(t, "restart Docker", func() (string, error) {
		out, _ := l.tryOrch(t, "network check")
		return out, nil
	})
	l.v2.run(t, "systemctl restart docker")
	l.serves(t, "2")
	l.v2.run(t, "firewall-cmd --reload")
	l.serves(t, "2")
	until(t, "", func() (string, error) { return l.tryOrch(t, "network check") })
	l.v2.run(t, "systemctl stop firewalld")
}

// isStopped is a script that succeeds if systemd neither runs orch nor is about to restart it.
const isStopped = `[ "$(systemctl show --value -p SubState orch)" = dead ]`

func (l *lab) joinByHand(t *testing.T) {
	l.orch(t, "stack rm -y app")
	l.write(t, "v2.txt", l.v2.addr+"\n")
	l.orch(t, "bootstrap -F ssh_config --reset -y v2.txt")
	l.v2.upload(t, "orch", "/home/admin")
	join := regexp.MustCompile(`orch join .*`).FindString(l.orch(t, "cluster token worker"))
	contains(t, l.v2.run(t, `ORCH_LOG=debug no_proxy='a"$b' /home/admin/`+join+"; rm /home/admin/orch"),
		"Installed orch.service")
	reboot(t, l.v2)
	l.v2.until(t, "orch host status | grep running")
	contains(t, l.v2.run(t, `tr '\0' '\n' </proc/$(systemctl show --value -p MainPID orch)/environ`),
		"ORCH_LOG=debug\n", "no_proxy=a\"$b\n", "HOME=/root\n")
	contains(t, l.orch(t, "upgrade -F ssh_config hosts.txt"), "v2: done: nothing to do")
	l.v2.run(t, "orch cluster leave")
	l.v2.until(t, isStopped)
}

func (l *lab) initByHand(t *testing.T) {
	contains(t, l.v2.run(t, "orch cluster init --advertise "+l.v2.addr), "Installed orch.service")
	l.v2.run(t, "orch down -y; "+isStopped)
	l.v2.run(t, "orch cluster recover -y; systemctl is-active orch; orch node ls")
	contains(t, l.v2.run(t, "sudo -u admin orch cluster init --advertise 127.0.0.1:5747; sudo -u admin orch down -y"),
		"only root can install", "/usr/local/bin/orch agent --dir /home/admin/.local/state/orch")
}
