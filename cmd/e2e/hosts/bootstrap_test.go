package hosts

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

//orch:covers engine/membership cmd/internal/bootstrap cmd/internal/daemon cmd/internal/sshexec

// operator has a folder with an inventory, keys and contexts.
type operator struct {
	t    *testing.T
	dir  string
	orch string
	ssh  string
	env  []string
}

// command returns a command of orch in the operator's folder.
func (o *operator) command(args ...string) *e2e.Cmd {
	cmd := e2e.Command(o.t, o.orch, args...)
	cmd.Dir = o.dir
	cmd.Env = append(os.Environ(), "HOME="+o.dir, "ORCH_CONFIG="+o.dir+"/contexts", "ORCH_HOME="+o.dir+"/none",
		"SSH_AUTH_SOCK=", "USER=tester", "PATH="+o.dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	cmd.Env = append(cmd.Env, o.env...)
	return cmd
}

// run runs orch in the operator's folder, checks its exit code and returns its output.
func (o *operator) run(want int, args ...string) string {
	o.t.Helper()
	cmd := o.command(args...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	code := 0
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		code = exit.ExitCode()
	} else if err != nil {
		o.t.Fatal(err)
	}
	if code != want {
		o.t.Fatalf("exit code %d, want %d", code, want)
	}
	return out.String()
}

func (o *operator) file(name, text string) string {
	o.t.Helper()
	path := filepath.Join(o.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		o.t.Fatal(err)
	}
	return path
}

func bootstrapHosts(t *testing.T, n int) (*testhosts.Set, *operator) {
	t.Helper()
	return sshHosts(t, n, false)
}

func sshHosts(t *testing.T, n int, docker bool) (*testhosts.Set, *operator) {
	t.Helper()
	return operatorOf(t, n, testhosts.Options{SSH: true, Docker: docker})
}

// operatorOf starts hosts, and returns an operator who can log in to them.
func operatorOf(t *testing.T, n int, options testhosts.Options) (*testhosts.Set, *operator) {
	t.Helper()
	testneed.Time(t)
	testneed.That(t, "test hosts", testhosts.Missing())
	set, err := testhosts.Up(t.Context(), n, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := set.Close(); err != nil {
			t.Error(err)
		}
	})
	o := &operator{t: t, dir: t.TempDir(), orch: e2e.Orch()}
	o.ssh = o.file("ssh_config",
		fmt.Sprintf("User root\nIdentityFile %s\nUserKnownHostsFile %s\nGlobalKnownHostsFile none\nConnectTimeout 5\n",
			set.KeyFile(), set.KnownHosts()))
	return set, o
}

// TestBootstrapThreeHosts installs a cluster on three hosts, upgrades it and removes it.
func TestBootstrapThreeHosts(t *testing.T) {
	t.Parallel()
	set, o := bootstrapHosts(t, 3)
	var lines strings.Builder
	for i, h := range set.Hosts {
		fmt.Fprintf(&lines, "%s label.rack=r%d\n", h.Addr, i)
	}
	inventory := o.file("hosts.txt", lines.String())

	// --dry-run changes nothing.
	out := o.run(0, "bootstrap", "-F", o.ssh, "--dry-run", inventory)
	e2e.Says(t, out, "sets no roles, so the cluster gets 3 engines: n1, n2, n3",
		`create cluster "orch" with it as the first engine`,
		`admit it as engine "n3"`, "Nothing was changed")
	// A wrong host key: nothing is changed.
	o.file("known", strings.ReplaceAll(e2e.Read(t, set.KnownHosts()), set.Hosts[1].Addr, "x")+set.Hosts[1].Addr+" "+
		strings.SplitN(e2e.Read(t, set.KeyFile()+".pub"), " orch", 2)[0])
	wrong := o.file("wrong_config", strings.ReplaceAll(e2e.Read(t, o.ssh), set.KnownHosts(), filepath.Join(o.dir,
		"known")))
	out = o.run(2, "bootstrap", "-F", wrong, "--dry-run", inventory)
	e2e.Says(t, out, "host key of "+set.Hosts[1].Addr+":22 has CHANGED", "ssh-keygen -R")

	// The checks find a firewall between hosts before orch is installed.
	wall := func(flag string) {
		if out, err := e2e.On(t, set.Hosts[0], "iptables", flag, "INPUT", "-p", "tcp", "--dport", "4747",
			"-s", set.Hosts[1].Addr, "-j", "DROP").CombinedOutput(); err != nil {
			t.Fatalf("iptables: %v: %s", err, out)
		}
	}
	wall("-A")
	out = o.run(2, "bootstrap", "-F", o.ssh, "--dry-run", inventory)
	e2e.Says(t, out, "it does not reach engine n1 at "+set.Hosts[0].Addr+":4747: no answer within 5 s")
	wall("-D")

	// One host is unreachable: the others become nodes.
	if err := set.Hosts[2].Cut(); err != nil {
		t.Fatal(err)
	}
	out = o.run(2, "bootstrap", "-F", o.ssh, inventory)
	e2e.Says(t, out, "cannot reach", "try: ssh -v", "1 of 3 hosts failed")
	line := "\n" + set.Hosts[2].Addr + " label.rack=r2 role=engine\n"
	if failed := e2e.Read(t, filepath.Join(o.dir, "hosts.failed.txt")); !strings.Contains(failed, line) {
		t.Errorf("hosts.failed.txt: %s", failed)
	}
	if err := set.Hosts[2].Heal(); err != nil {
		t.Fatal(err)
	}
	o.run(0, "bootstrap", "-F", o.ssh, "--join", "orch", "hosts.failed.txt")

	out = o.run(0, "node", "ls")
	e2e.Says(t, out, "n1", "n2", "n3")
	if strings.Count(out, " up") < 3 {
		t.Error("not all nodes are up")
	}
	out = o.run(0, "node", "inspect", "n3")
	e2e.Says(t, out, "r2", "SHA256:")
	out = o.run(0, "node", "inspect", "n1")
	e2e.Says(t, out, "r0")

	// A context may be an ssh address. It uses the system's ssh and its configuration.
	if err := os.Chmod(o.file("ssh", "#!/bin/sh\nexec /usr/bin/ssh -F "+o.ssh+" \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	e2e.Says(t, o.run(0, "--context", "ssh://root@"+set.Hosts[1].Addr, "node", "ls"), "n1", "n2", "n3")
	o.run(0, "context", "add", "over-ssh", "ssh://root@"+set.Hosts[2].Addr+":22")
	e2e.Says(t, o.run(0, "--context", "over-ssh", "cluster", "info"), "n3", "leader")
	out = o.run(1, "--context", "ssh://root@"+set.Hosts[1].Addr+":9", "node", "ls")
	if strings.Count(out, "refused") != 1 {
		t.Error("ssh's own words are to be said once")
	}

	// No upgrade while an engine is missing.
	next := nextVersion(t, o.orch, o.dir, "next")
	arch := runtime.GOARCH
	if err := set.Hosts[2].Cut(); err != nil {
		t.Fatal(err)
	}
	e2e.Says(t, o.run(1, "upgrade", "-F", o.ssh, "--binary-"+arch, next, inventory), "nothing was upgraded",
		"try: ssh -v")
	if err := set.Hosts[2].Heal(); err != nil {
		t.Fatal(err)
	}
	// The task runs until the end of the test.
	o.run(0, "deploy", o.file("play.star", `
stack("naps", services = [service("nap", runtime = "process", command = ["tail", "-f", "/dev/null"], replicas = 3,
    update = rollout(monitor = "0s"))])
`))
	naps := func() (pids []int) {
		for _, h := range set.Hosts {
			of, err := h.Processes("tail")
			if err != nil {
				t.Fatal(err)
			}
			pids = append(pids, of...)
		}
		return pids
	}
	before := naps()
	if len(before) != 3 {
		t.Errorf("%d tasks, want 3", len(before))
	}

	// Bootstrap again: nothing changes.
	e2e.Says(t, o.run(0, "bootstrap", "-F", o.ssh, inventory), "Nothing to do")
	e2e.Says(t, o.run(0, "bootstrap", "-F", o.ssh, "--ssh", "system", "-o", "json", inventory),
		`"text":"nothing to do"`,
		`"changed":0`)
	// Bootstrap restores a missing binary.
	if err := e2e.On(t, set.Hosts[1], "rm", "/usr/local/bin/orch").Run(); err != nil {
		t.Fatal(err)
	}
	e2e.Says(t, o.run(0, "bootstrap", "-F", o.ssh, inventory), "1 host changed")
	e2e.Says(t, o.run(0, "bootstrap", "-F", o.ssh, inventory), "Nothing to do")

	// Upgrade engine by engine.
	e2e.Says(t, o.run(0, "upgrade", "-F", o.ssh, "--binary-"+arch, next, inventory), "3 hosts changed")
	e2e.Says(t, o.run(0, "upgrade", "-F", o.ssh, "--binary-"+arch, next, "--dry-run", inventory),
		"n1 (engine): nothing to do")

	after := naps()
	if !slices.Equal(before, after) {
		t.Errorf("tasks were %v, and are %v", before, after)
	}

	e2e.Says(t, o.run(0, "bootstrap", "-F", o.ssh, "--reset", "--yes", inventory), "Context orch is removed")
	if left := naps(); len(left) > 0 {
		t.Errorf("tasks are left: %v", left)
	}
	for _, h := range set.Hosts {
		left, err := e2e.On(t, h, "sh", "-c", "ls -A /usr/local/bin | grep orch; ls -A /var/lib/orch; "+
			"ls -d /var/lib/orch.lock /etc/init.d/orch 2>/dev/null; true").Output()
		if err != nil || len(left) > 0 {
			t.Errorf("left on %s: %s, %v", h.Name, left, err)
		}
		if left, err := h.Processes("orch", "orch-next"); err != nil || len(left) > 0 {
			t.Errorf("still running on %s: %v, %v", h.Name, left, err)
		}
	}
	e2e.Says(t, o.run(0, "bootstrap", "-F", o.ssh, "--reset", "--yes", inventory), "0 hosts reset")
}

// Bootstrap names its cluster, warns about one that `orch run -d` left on a host, and says that it switches the default
// context.
func TestBootstrapSaysWhichCluster(t *testing.T) {
	t.Parallel()
	set, o := bootstrapHosts(t, 1)
	host := set.Hosts[0]
	inventory := o.file("hosts.txt", host.Addr+"\n")
	onHost := func(script string) string {
		t.Helper()
		cmd := e2e.On(t, host, "sh", "-ec", "unset ORCH_HOME ORCH_CONTEXT XDG_STATE_HOME; "+
			"export HOME=/root PATH=/root/bin:$PATH; cd; "+script)
		program, err := os.Open(o.orch)
		e2e.Must(t, err)
		defer program.Close()
		cmd.Stdin = program
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	onHost(`mkdir bin; cat >bin/orch; chmod +x bin/orch; echo 'stack("old")' >old.star; orch run -d old.star`)

	const stop = "ORCH_HOME=/root/.local/state/orch orch down --context local"
	out := o.run(0, "bootstrap", "-F", o.ssh, "--cluster", "prod", inventory)
	want := "Cluster: the one on the hosts from " + inventory + " (" + host.Addr + ")\n"
	if !strings.HasPrefix(out, want) {
		t.Errorf("the first line is not %q", want)
	}
	e2e.Says(t, out, `will form the new cluster "prod"`, "a separate local cluster of root runs on it", stop,
		"Switched the default context from local to prod. To switch back: orch context use local")
	e2e.Says(t, o.run(0, "node", "label", "n1", "a=b"), "Cluster: prod at "+host.Addr+":4747 (context prod)\n")
	e2e.Says(t, onHost("orch node label n1 a=c"), "Cluster: prod, through this machine (n1)\n")

	e2e.Says(t, onHost(stop), "Cluster: local, on this machine (n1)\n", "is stopped")
	out = o.run(0, "bootstrap", "-F", o.ssh, inventory)
	e2e.Says(t, out, `Found cluster "prod"`, "Nothing to do")
	if strings.Contains(out, "separate local cluster") || strings.Contains(out, "Switched") {
		t.Error("the second run repeats what no longer holds")
	}
}

// An engine is removed while its host is off, so the host returns with an identity that the cluster no longer accepts.
func TestBootstrapRejoinsARemovedHost(t *testing.T) {
	t.Parallel()
	set, o := bootstrapHosts(t, 3)
	lost := set.Hosts[2]
	inventory := o.file("hosts.txt", lost.Addr+" name=n3\n"+set.Hosts[0].Addr+"\n"+set.Hosts[1].Addr+"\n")
	o.run(0, "bootstrap", "-F", o.ssh, inventory)
	for _, again := range [][]string{{"--join", "orch", "hosts.failed.txt"}, {inventory}} {
		e2e.Must(t, lost.Crash())
		out := o.run(2, "bootstrap", "-F", o.ssh, inventory)
		e2e.Says(t, out, "the cluster gets 3 engines, including n3")
		// Until the leader has noticed the crash, a firewall could be the cause as well.
		if !strings.Contains(out, "engine n3 responds neither to this machine nor to the cluster") {
			e2e.Says(t, out, "orch context add orch-ssh ssh://"+set.Hosts[0].Addr)
		}
		o.run(0, "node", "rm", "n3", "--force", "--yes")
		e2e.Must(t, lost.Boot(t.Context()))
		e2e.Says(t, o.run(0, append([]string{"bootstrap", "-F", o.ssh}, again...)...), `admit it as engine "n3"`)
		(&e2e.World{T: t, Set: set}).Eventually("n3 votes", func() bool {
			return strings.Count(o.run(0, "cluster", "info"), "voter") == 2
		})
	}
}
