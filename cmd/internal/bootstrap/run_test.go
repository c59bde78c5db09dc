package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"orch/cmd/internal/sshexec"
	"orch/engine/api"
)

// here is a Transport whose host is this machine.
type here struct{}

// onThisMachine returns a host whose scripts run on this machine.
func onThisMachine(h *Host) *HostState {
	return &HostState{Host: h, Facts: &Facts{}, shell: &sshexec.Shell{Transport: here{}}}
}

func (here) Run(ctx context.Context, command string, stdin io.Reader, stdout, stderr io.Writer) (int, error) {
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, stdout, stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return exit.ExitCode(), nil
	}
	return 0, err
}
func (here) HostKey() string { return "" }
func (here) Close() error    { return nil }

// TestReach uses real ports of this machine, with each of the programs that may listen.
func TestReach(t *testing.T) {
	all := listenScript
	defer func() { listenScript = all }()
	for _, program := range []string{"python3", "perl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Logf("%s is missing", program)
			continue
		}
		t.Run(program, testReach)
		listenScript = strings.Replace(listenScript, "command -v "+program, "false", 1)
	}
}

// freePorts returns the first of three free ports, which are below those that
// connections of other tests get.
func freePorts(t *testing.T) int {
	free := func(port int) bool {
		l, err := net.Listen("tcp", fmt.Sprintf(":%d", port))
		if err != nil {
			return false
		}
		defer l.Close()
		c, err := net.ListenPacket("udp", fmt.Sprintf(":%d", port))
		if err != nil {
			return false
		}
		return c.Close() == nil
	}
	for range 100 {
		if port := 20000 + rand.N(10000); free(port) && free(port+1) && free(port+2) {
			return port
		}
	}
	t.Fatal("no free ports")
	return 0
}

func testReach(t *testing.T) {
	port := freePorts(t)
	host := func(name, address, role string) *HostState {
		return onThisMachine(&Host{Name: name, Addr: address, Role: role})
	}
	all := []*HostState{
		host("a", "127.0.0.1", api.RoleEngine),
		host("b", "127.0.0.2", api.RoleAgent),
		host("c", "127.0.0.3", api.RoleAgent),
	}
	o := &Options{Port: port, Parallel: 3}
	reach(t.Context(), all, o)
	at := func(kind, host string, port int) string { return kind + "/" + joinHost(host, port) }
	engine := []string{at("tcp", "127.0.0.1", port), at("tcp", "127.0.0.1", port+1), at("udp", "127.0.0.1", port+2)}
	for i, want := range [][]string{
		{at("tcp", "127.0.0.2", port+1), at("udp", "127.0.0.2", port+2)},
		append(engine, at("tcp", "127.0.0.3", port+1), at("udp", "127.0.0.3", port+2)),
		engine,
	} {
		got := all[i].Facts.Paths
		if len(got) != len(want) || slices.ContainsFunc(want, func(way string) bool { return got[way] != "ok" }) {
			t.Errorf("%s: %v, want %v", all[i], got, want)
		}
	}
	out, err := all[0].shell.Output(t.Context(), connectScript, nil,
		"tcp", "127.0.0.1", fmt.Sprint(port), "udp", "127.0.0.1", fmt.Sprint(port+2))
	if err != nil || strings.Count(out, " refused\n") != 2 {
		t.Errorf("the listeners are left: %q, %v", out, err)
	}
}

func TestLockAndPut(t *testing.T) {
	dir := t.TempDir()
	o := &Options{DataDir: dir + "/some/data", Hosts: []*Host{{}}, Owner: "me"}
	r, err := newRun(o)
	if err != nil {
		t.Fatal(err)
	}
	h := &hostRun{run: r, HostState: onThisMachine(&Host{Name: "a"})}
	if err := h.acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := h.acquire(t.Context()); err == nil || !strings.Contains(err.Error(), "it is locked by me, since") {
		t.Errorf("a second run: %v", err)
	}
	h.release(t.Context())
	if err := h.acquire(t.Context()); err != nil {
		t.Errorf("after its release: %v", err)
	}
	if err := h.putText(t.Context(), dir+"/x/file", "hello\n", "640"); err != nil {
		t.Error(err)
	}
	_, err = h.shell.Output(t.Context(), putScript, strings.NewReader("cut sh"), dir+"/x/file", sum("cut short"), "640")
	if err == nil || !strings.Contains(err.Error(), "differs from what was sent") {
		t.Errorf("a truncated upload: %v", err)
	}
	out, err := h.shell.Output(t.Context(), `cd "$1" && ls -A && stat -c %a file && cat file`, nil, dir+"/x")
	if err != nil || out != "file\n640\nhello\n" {
		t.Errorf("%q, %v", out, err)
	}
}

// canned is a host that answers the probe, and refuses all else.
type canned struct {
	here
	probe string
	log   *strings.Builder
	mu    *sync.Mutex
}

func (c canned) Run(_ context.Context, command string, stdin io.Reader, stdout, stderr io.Writer) (int, error) {
	fmt.Fprintln(io.MultiWriter(stdout, stderr), sshexec.Mark)
	switch {
	case strings.Contains(command, "orch-probe-begin"):
		fmt.Fprint(stdout, c.probe)
	case strings.Contains(command, "SSH_CONNECTION"), strings.Contains(command, "ufw status"),
		strings.Contains(command, "holder()"):
	case strings.HasSuffix(command, "id -u'"):
		fmt.Fprintln(stdout, "0")
	case strings.Contains(command, "python3 -c"):
		return 1, nil
	default:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.log.WriteString(command + "\n")
		fmt.Fprintln(stderr, "the disk is read-only")
		return 1, nil
	}
	return 0, nil
}

func world(t *testing.T, probes ...string) (*Options, *strings.Builder) {
	t.Helper()
	var log strings.Builder
	var mu sync.Mutex
	o := &Options{Binaries: map[string]*Binary{"amd64": {Path: "/none", Sum: "new", Size: 30 << 20}}}
	answers := map[string]string{}
	for i, p := range probes {
		addr := fmt.Sprintf("10.0.0.%d", i+1)
		o.Hosts = append(o.Hosts, &Host{
			Destination: sshexec.Destination{Address: addr}, Addr: addr, Name: fmt.Sprintf("n%d", i+1),
		})
		if p != "" {
			answers[addr] = fmt.Sprintf("orch-probe-begin\n"+
				"time=%d\nos=Linux\narch=x86_64\nhostname=n%d\nmachine=m%d\ninit=systemd\ncgroup=v2\ndocker=28\n"+
				"disk_kib=9999999\nmemory_kib=999999\nport=free\nhelpers=sha256sum restic ssh\n%s\norch-probe-end\n",
				time.Now().Unix(), i, i, p)
		}
	}
	o.Dial = func(_ context.Context, h sshexec.Destination) (sshexec.Transport, string, error) {
		if answers[h.Address] == "" {
			return nil, "", errors.New("cannot reach it: no route\n  try: ssh -v x")
		}
		return canned{probe: answers[h.Address], log: &log, mu: &mu}, "root", nil
	}
	return o, &log
}

func TestNothingIsChangedBeforePreflightEnds(t *testing.T) {
	o, log := world(t, "x=1", "", "lock=bob since noon")
	o.DryRun = true
	r, err := Run(t.Context(), *o)
	if err != nil {
		t.Fatal(err)
	}
	if log.Len() > 0 {
		t.Errorf("it ran %s", log)
	}
	var got []string
	for _, f := range r.Findings {
		got = append(got, fmt.Sprintf("%s %v %s | %s", f.Host, f.Error, f.Text, f.Fix))
	}
	want := []string{
		"n2 true cannot reach it: no route | try: ssh -v x",
		"n3 true it is locked by bob since noon | wait for that run; if it is dead: rm -r /var/lib/orch.lock",
	}
	if d := cmp.Diff(want, got); d != "" || len(r.Plans) != 1 || len(r.Failed) != 2 {
		t.Errorf("%s\n%+v", d, r)
	}
}

// The unit of a node with another data folder must be neither overwritten nor removed.
func TestAnotherDataFolder(t *testing.T) {
	for name, command := range map[string]func(context.Context, Options) (*Result, error){"run": Run, "reset": Reset} {
		o, log := world(t, "unit=abc\nother_dir=/srv/orch")
		r, _ := command(t.Context(), *o)
		if len(r.Failed) != 1 || !strings.Contains(fmt.Sprint(r.Findings), "--data-dir /srv/orch") || log.Len() > 0 {
			t.Errorf("%s: %+v %s", name, r, log)
		}
	}
}

func TestFirstEngineFails(t *testing.T) {
	o, _ := world(t, "x=1", "x=1", "x=1")
	r, err := Run(t.Context(), *o)
	if err == nil || !strings.Contains(err.Error(), "could not be created on n1, so no other host can join") ||
		!strings.Contains(err.Error(), "read-only") {
		t.Errorf("%v", err)
	}
	if len(r.Failed) != 3 || r.Changed != 0 || r.Cluster != "" {
		t.Errorf("%+v", r)
	}
}

func TestNoEngineIsLeft(t *testing.T) {
	o, log := world(t, "", "x=1")
	r, err := Run(t.Context(), *o)
	if err == nil || !strings.Contains(err.Error(), "nothing was changed") || len(r.Failed) != 2 || log.Len() > 0 {
		t.Errorf("%v %+v %s", err, r, log)
	}
}

// restarting is a canned host on which orch can be restarted.
type restarting struct{ canned }

func (r restarting) Run(ctx context.Context, command string, stdin io.Reader, stdout, stderr io.Writer) (int, error) {
	if code, err := r.canned.Run(ctx, command, stdin, stdout, stderr); strings.Contains(command, "orch-probe-begin") {
		return code, err
	}
	return 0, nil
}

func TestARemovedHostThatStaysGetsAdvice(t *testing.T) {
	o, _ := world(t, `status={"cluster_id": "c"}`)
	o.Patience = time.Millisecond
	r, err := newRun(o)
	if err != nil {
		t.Fatal(err)
	}
	host, _, _ := o.Dial(t.Context(), o.Hosts[0].Destination)
	shell := &sshexec.Shell{Transport: restarting{host.(canned)}}
	h := &hostRun{run: r, HostState: &HostState{Host: o.Hosts[0], Facts: &Facts{}, shell: shell}}
	if err := h.awaitRemoval(t.Context()); !strings.Contains(fmt.Sprint(err), "has not left the cluster after 1ms") {
		t.Error(err)
	}
}

func TestTheWaitForARemovedHostNamesAProbeThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := world(t, "status=garbage")
		r, err := newRun(o)
		if err != nil {
			t.Fatal(err)
		}
		host, _, _ := o.Dial(t.Context(), o.Hosts[0].Destination)
		shell := &sshexec.Shell{Transport: restarting{host.(canned)}}
		h := &hostRun{run: r, HostState: &HostState{Host: o.Hosts[0], Facts: &Facts{}, shell: shell}}
		if err := h.awaitRemoval(t.Context()); !strings.Contains(fmt.Sprint(err), "cannot parse orch's status") {
			t.Error(err)
		}
	})
}

func TestATimeoutDoesNotHideTheReasonOfAWait(t *testing.T) {
	ctx, timeOut := context.WithCancel(t.Context())
	defer timeOut()
	reason := errors.New("engine n2 is down")
	hasResponded := false
	err := pollUntilNil(ctx, func() error {
		if !hasResponded {
			hasResponded = true
			return reason
		}
		timeOut()
		return ctx.Err()
	})
	if err != reason {
		t.Error(err)
	}
}

// admitting is a cluster that only has Admit, which returns the function's error.
type admitting struct {
	Cluster
	admit func() error
}

func (a admitting) Admit(context.Context, *api.AdmitRequest) (*api.Membership, error) {
	return nil, a.admit()
}

// A cluster with one engine doesn't respond while that restarts.
func TestNoEngineRestartsDuringAnAdmission(t *testing.T) {
	o, _ := world(t, "x=1")
	r, err := newRun(o)
	if err != nil {
		t.Fatal(err)
	}
	r.client = admitting{admit: func() error { return fmt.Errorf("an engine may restart: %t", r.rolling.TryLock()) }}
	h := &hostRun{run: r, HostState: onThisMachine(o.Hosts[0]), identity: &identity{}}
	if err := h.op(t.Context(), Op{Kind: OpAdmit}); fmt.Sprint(err) != "an engine may restart: false" {
		t.Error(err)
	}
}

// pair has two hosts without findings. The findings about a are tested.
type pair struct {
	a, b *HostState
	f    *Facts // about a
	o    *Options
}

func TestCheck(t *testing.T) {
	fine := func() *Facts {
		return &Facts{
			OS: "linux", Arch: "amd64", Hostname: "h", Init: "systemd", Cgroup: "v2", Docker: "28",
			Disk: 1 << 40, Memory: 1 << 34, Helpers: []string{"sha256sum", "restic"}, Packages: "apt-get",
		}
	}
	path := func(endpoint, result string) func(pair) {
		return func(p pair) { p.f.Paths = map[string]string{endpoint: result} }
	}
	for name, c := range map[string]struct {
		change func(pair)
		want   string // part of the only finding; empty: no finding
	}{
		"fine":       {func(pair) {}, ""},
		"os":         {func(p pair) { p.f.OS = "freebsd" }, "error: it runs freebsd"},
		"other arch": {func(p pair) { p.f.Arch = "arm64" }, "--binary-arm64=PATH"},
		"odd arch":   {func(p pair) { p.f.Arch = "riscv64" }, "runs on amd64 and arm64"},

		"no docker": {func(p pair) {
			p.f.Docker, p.f.DockerError = "", "denied"
		}, "warning: Docker does not answer: denied"},
		"docker required": {func(p pair) {
			p.f.Docker, p.o.RequireDocker = "", true
		}, "error: Docker does not answer"},
		"docker installed": {func(p pair) { p.f.Docker, p.o.InstallDocker = "", true }, ""},
		"cannot install": {func(p pair) {
			p.f.Docker, p.f.Packages, p.o.InstallDocker = "", "", true
		}, "install Docker by hand"},
		"docker stopped": {func(p pair) {
			p.f.Docker, p.f.DockerInstalled, p.f.Packages, p.o.InstallDocker = "", dockerEngine, "", true
		}, ""},
		"podman": {func(p pair) {
			p.f.Docker, p.f.DockerInstalled, p.o.InstallDocker = "", dockerPodman, true
		}, "error: its docker command is Podman"},

		"no restic":        {func(p pair) { p.f.Helpers = p.f.Helpers[:1] }, "warning: it has no restic"},
		"restic installed": {func(p pair) { p.f.Helpers, p.o.InstallRestic = p.f.Helpers[:1], true }, ""},
		"cannot install restic": {func(p pair) {
			p.f.Helpers, p.f.Packages, p.o.InstallRestic = p.f.Helpers[:1], "", true
		}, "warning: it has no restic, which backups need | install it by hand"},
		"restore without ssh": {func(p pair) {
			p.o.Restore = &Restore{Programs: backupPrograms}
		}, "error: it has no ssh, which the restore needs | --install-restic"},

		"firewall of a new host": {func(p pair) { p.f.Firewall.Kind = firewallUFW }, "warning: ufw blocks incoming"},
		"firewall of a node": {func(p pair) {
			p.f.Firewall.Kind, p.f.Status = firewallUFW, &api.HostStatus{ClusterId: "c"}
		}, ""},
		"firewall is open": {func(p pair) {
			p.f.Firewall.Kind, p.b.Facts.Paths = firewallUFW, map[string]string{"tcp/10.0.0.1:4747": pathOK}
		}, ""},
		"firewall is half open": {func(p pair) {
			p.f.Firewall.Kind = firewallUFW
			p.b.Facts.Paths = map[string]string{"tcp/10.0.0.1:4747": pathOK, "udp/10.0.0.1:4749": "no answer"}
		}, "warning: ufw blocks incoming"},

		"port":          {func(p pair) { p.f.PortTaken = true }, "port 4747 is taken, and not by orch"},
		"orch's port":   {func(p pair) { p.f.PortTaken, p.f.Status = true, &api.HostStatus{ClusterId: "c"} }, ""},
		"worker's port": {func(p pair) { p.f.PortTaken, p.a.Role = true, api.RoleAgent }, ""},
		"other cluster": {func(p pair) {
			p.f.Status = &api.HostStatus{ClusterId: "x", ClusterName: "old"}
		}, `already in another cluster, "old"`},
		"stopped in other cluster": {func(p pair) {
			p.f.Identity = &identity{ClusterID: "x"}
		}, `already in another cluster, "x"`},

		"clock":        {func(p pair) { p.f.Skew = time.Minute }, "its clock is 1m0s ahead of the others"},
		"our clock":    {func(p pair) { p.f.Skew, p.b.Facts.Skew = time.Hour, time.Hour }, ""},
		"disk":         {func(p pair) { p.f.Disk = 5 << 20 }, "error: only 5 MiB are free for /var/lib/orch"},
		"df hangs":     {func(p pair) { p.f.Disk, p.f.IsDiskUnknown = 0, true }, "because df fails or hangs"},
		"memory":       {func(p pair) { p.f.Memory = 99 << 20 }, "warning: it has 99 MiB"},
		"cgroups":      {func(p pair) { p.f.Cgroup = "none" }, "warning: it has no cgroups"},
		"boot":         {func(p pair) { p.f.Init = "none" }, "orch-supervise start"},
		"tools":        {func(p pair) { p.f.Helpers = []string{"restic"} }, "no sha256sum"},
		"no name":      {func(p pair) { p.a.Name, p.f.Hostname = "", "ä" }, "add name= to its line"},
		"same name":    {func(p pair) { p.b.Name = "a" }, `two hosts are called "a": hosts:1 and hosts:2`},
		"same address": {func(p pair) { p.b.Addr = p.a.Addr }, "the same host twice?"},
		"same machine": {func(p pair) {
			p.f.Machine, p.b.Facts.Machine = "m", "m"
		}, "warning: it has the machine id of b"},
		"loopback": {func(p pair) { p.a.Addr = "127.0.0.1" }, "other hosts can't reach it at 127.0.0.1"},

		"engine reached": {path("tcp/10.0.0.2:4747", pathOK), ""},
		"engine unreachable": {path("tcp/10.0.0.2:4747", "no answer within 5 s"),
			"does not reach engine b at 10.0.0.2:4747: no answer"},
		"engine not tried": {path("tcp/10.0.0.2:4747", pathRefused), "warning: cannot check whether"},
		"tasks unreachable": {path("tcp/10.0.0.2:4748", "no answer within 5 s"),
			"warning: it does not reach b at TCP 10.0.0.2:4748: no answer within 5 s; " +
				"published ports don't reach its tasks from there | allow TCP to port 4748 in firewalls"},
		"networks unreachable": {path("udp/10.0.0.2:4749", "refused, though something listened"),
			"allow UDP to port 4749"},
		"relay unreachable": {func(p pair) {
			p.b.Labels = map[string]string{"relay": "yes"}
			p.f.Paths = map[string]string{"udp/10.0.0.2:4748": "no answer within 5 s"}
		}, "allow UDP to port 4748"},
		"orch is installed": {func(p pair) {
			p.f.Paths = map[string]string{"udp/10.0.0.2:4749": "unknown", "tcp/10.0.0.2:4748": "refused"}
		}, ""},
	} {
		o := &Options{Hosts: []*Host{{}}, Binaries: map[string]*Binary{"amd64": {}}}
		if err := o.defaults(); err != nil {
			t.Fatal(err)
		}
		a := &HostState{Host: &Host{Name: "a", Addr: "10.0.0.1", Role: "engine", Source: "hosts:1"}, Facts: fine()}
		b := &HostState{Host: &Host{Name: "b", Addr: "10.0.0.2", Role: "engine", Source: "hosts:2"}, Facts: fine()}
		c.change(pair{a, b, a.Facts, o})
		got := ""
		for _, f := range check([]*HostState{a, b}, o, "c") {
			if f.Host == a.Host {
				got += map[bool]string{true: "error: ", false: "warning: "}[f.Error] + f.Text + " | " + f.Fix + "\n"
			}
		}
		if c.want == "" && got != "" || !strings.Contains(got, c.want) || strings.Count(got, "\n") > 1 {
			t.Errorf("%s: %q; want %q", name, got, c.want)
		}
	}
}

func TestPlan(t *testing.T) {
	o := &Options{Hosts: []*Host{{}}, Binaries: map[string]*Binary{"amd64": {Sum: "new", Size: 30 << 20}}}
	if err := o.defaults(); err != nil {
		t.Fatal(err)
	}
	done := func() *Facts {
		return &Facts{
			Arch: "amd64", Init: "systemd", Docker: "28", Binary: "new", Unit: sum(o.unit()), Enabled: true,
			Status: &api.HostStatus{ClusterId: "c", NodeId: "1"}, Process: &Process{1, "new", unitName},
		}
	}
	node := func() *api.Node {
		return &api.Node{Id: "1", Role: "agent", Labels: map[string]string{"disk": "ssd", "more": "x"}}
	}
	type change func(*HostState, *Facts)
	facts := func(do func(*Facts)) change { return func(_ *HostState, f *Facts) { do(f) } }
	host := func(do func(*HostState)) change { return func(s *HostState, _ *Facts) { do(s) } }
	for name, c := range map[string]struct {
		change change
		first  bool // engine of a new cluster
		bare   bool // orch is not installed
		want   string
	}{
		"done":              {want: ""},
		"bare":              {bare: true, want: "upload service identity admit start verify"},
		"bare first engine": {bare: true, first: true, want: "upload service identity found start verify labels"},

		"binary":   {change: facts(func(f *Facts) { f.Binary = "old" }), want: "upload restart verify"},
		"unit":     {change: facts(func(f *Facts) { f.Unit = "old" }), want: "service restart verify"},
		"disabled": {change: facts(func(f *Facts) { f.Enabled = false }), want: "service restart verify"},
		"runs old": {change: facts(func(f *Facts) { f.Process.Binary = "old" }), want: "restart verify"},
		"by hand":  {change: facts(func(f *Facts) { f.Process.RestartedBy = byHand }), want: "restart verify"},
		"no member": {change: facts(func(f *Facts) {
			f.Status = &api.HostStatus{}
		}), want: "identity admit restart verify"},
		"supervisor": {change: facts(func(f *Facts) {
			f.Init, f.Supervisor = "cron", "old"
		}), want: "service restart verify"},
		"stopped": {change: facts(func(f *Facts) {
			f.Status, f.Identity = nil, &identity{ClusterID: "c"}
		}), want: "start verify"},
		"removed": {change: func(s *HostState, f *Facts) {
			s.removed, f.Status, f.Identity = true, nil, &identity{ClusterID: "c"}
		}, want: "leave identity admit start verify"},

		"label": {change: host(func(s *HostState) { s.Labels = map[string]string{"disk": "hdd"} }), want: "labels"},
		"role":  {change: host(func(s *HostState) { s.Role = "engine" }), want: "role"},
	} {
		s := &HostState{Facts: done(), Host: &Host{
			Name: "a", Addr: "10.0.0.1", Role: "agent", Labels: map[string]string{"disk": "ssd"},
		}}
		n := node()
		if c.bare {
			s.Facts, n = &Facts{Arch: "amd64", Init: "systemd", Docker: "28"}, nil
		}
		if c.change != nil {
			c.change(s, s.Facts)
		}
		var kinds []string
		for _, op := range plan(s, o, c.first, n) {
			kinds = append(kinds, op.Kind)
		}
		if got := strings.Join(kinds, " "); got != c.want {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
	}
}

func TestUpgradeOrder(t *testing.T) {
	host := func(name, role string) *HostState {
		status := &api.HostStatus{ClusterId: "c", NodeId: name, Role: role}
		return &HostState{Host: &Host{Name: name}, Facts: &Facts{Status: status}}
	}
	var got []string
	all := []*HostState{
		host("e1", "engine"), host("a1", "agent"), host("e2", "engine"), host("a2", "agent"), host("e3", "engine"),
	}
	for _, batch := range batches(all, "e1") {
		words := ""
		for _, s := range batch {
			words += s.Name + " "
		}
		got = append(got, words)
	}
	if d := cmp.Diff([]string{"a1 a2 ", "e2 ", "e3 ", "e1 "}, got); d != "" {
		t.Error(d)
	}
	info := &api.InfoResponse{Leader: "e1", Engines: []*api.EngineStatus{
		{Name: "e1", State: "leader"}, {Name: "e2", State: "unreachable", Reason: "gone"},
	}}
	if err := checkEngines(info); err == nil || !strings.Contains(err.Error(), "engine e2 is unreachable: gone") {
		t.Errorf("%v", err)
	}
}

// With one of three engines restarting and another unable to write, nothing could be committed.
func TestNoEngineRestartsWhileOneCannotWrite(t *testing.T) {
	info := &api.InfoResponse{Leader: "e1", Engines: []*api.EngineStatus{
		{Name: "e1", State: "leader"}, {Name: "e2", State: "voter", CannotWrite: true}, {Name: "e3", State: "voter"},
	}}
	if err := checkEngines(info); err == nil || !strings.Contains(err.Error(), "engine e2 can't write to its log") {
		t.Errorf("got %v", err)
	}
}

func TestInterruptBeforeAllHostsAreProbed(t *testing.T) {
	commands := map[string]func(context.Context, Options) (*Result, error){
		"run": Run, "upgrade": Upgrade, "reset": Reset,
	}
	for name, command := range commands {
		ctx, interrupt := context.WithCancel(t.Context())
		dial := func(context.Context, sshexec.Destination) (sshexec.Transport, string, error) {
			interrupt()
			return nil, "", ctx.Err()
		}
		_, err := command(ctx, Options{Hosts: []*Host{{Name: "a"}, {Name: "b"}}, Parallel: 1, Dial: dial})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%s: got %v, want the interrupt", name, err)
		}
	}
}

func TestDemotionsComeLast(t *testing.T) {
	host := func(name, from, to string) *HostState {
		facts := &Facts{Status: &api.HostStatus{ClusterId: "c", Role: from}}
		return &HostState{Host: &Host{Name: name, Role: to}, Facts: facts}
	}
	var order []string
	r := &run{id: "c", Options: &Options{Parallel: 1, Report: func(e Event) { order = append(order, e.Host) }}}
	hosts := []*HostState{host("old", api.RoleEngine, api.RoleAgent), host("new", api.RoleAgent, api.RoleEngine)}
	if err := r.execute(t.Context(), hosts, nil, nil, nil); err != nil {
		t.Fatal(err)
	}
	if want := []string{"new", "old"}; !slices.Equal(order, want) {
		t.Errorf("got %v, want %v", order, want)
	}
}
