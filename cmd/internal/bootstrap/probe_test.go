package bootstrap

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/socket"
	"orch/internal/testneed"
)

// shells returns the installed POSIX shells.
func shells(t *testing.T) [][]string {
	t.Helper()
	var all [][]string
	for _, s := range [][]string{{"dash"}, {"busybox", "sh"}, {"bash", "--posix"}} {
		if _, err := exec.LookPath(s[0]); err == nil {
			all = append(all, s)
		}
	}
	if len(all) == 0 {
		testneed.Programs(t, "bash")
	}
	return all
}

func TestProbe(t *testing.T) {
	testneed.Time(t)
	dir := t.TempDir()
	write(t, 0o755, dir+"/orch", `#!/bin/sh
case "$1 $2" in
"version ") echo orch v9;;
"host status") echo '{"state":"running", "role":"engine",
"cluster_name":"prod", "unheard_of":1}';;
esac
`)
	write(t, 0o644, dir+"/data.lock/owner", "bob since noon")
	for _, s := range shells(t) {
		cmd := exec.Command(s[0], append(s[1:], "-c", probeScript, "orch",
			dir+"/data", dir+"/orch", dir+"/none", dir+"/none", "1", dir+"/none")...)
		cmd.Env = append(os.Environ(), "LC_ALL=C")
		began := time.Now()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %v", s, err)
		}
		f, err := parseFacts("Welcome!\n"+string(out)+"Bye\n", time.Now())
		unknown := time.Since(began) + 2*time.Second // when the script read the clock, in whole seconds
		if err != nil {
			t.Fatalf("%v: %v\n%s", s, err, out)
		}
		host, _ := os.Hostname()
		if f.OS != "linux" || f.Arch != archAMD64 && f.Arch != archARM64 || f.Hostname != host ||
			f.Disk == 0 || f.Memory == 0 || f.Cgroup == "" || f.Init == "" || f.PortTaken ||
			f.Version != "v9" || len(f.Binary) != 64 || f.Unit != "" || f.Data || f.Lock != "bob since noon" ||
			f.Status.GetClusterName() != "prod" || f.Skew.Abs() > unknown {
			t.Errorf("%v: %+v\n%s", s, f, out)
		}
	}
	if _, err := parseFacts("orch-probe-begin\nos=Linux\n", time.Now()); err == nil {
		t.Error("incomplete output is accepted")
	}
}

func TestProbeOutlastsProgramsThatHang(t *testing.T) {
	testneed.Time(t)
	testneed.Programs(t, "timeout")
	dir := t.TempDir()
	for _, name := range []string{"df", "docker"} {
		write(t, 0o755, dir+"/bin/"+name, "#!/bin/sh\nexec sleep 1000\n")
	}
	impatient := strings.NewReplacer("limited 10 ", "limited 1 ", "limited 20 ", "limited 1 ",
		"timeout 10 ", "timeout 1 ").Replace(probeScript)
	cmd := exec.Command("sh", "-c", impatient, "orch",
		dir+"/data", dir+"/orch", dir+"/none", dir+"/none", "1", dir+"/none")
	cmd.Env = append(os.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"))
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	f, err := parseFacts(string(out), time.Now())
	if err != nil || !f.IsDiskUnknown || f.Docker != "" {
		t.Errorf("%+v, %v", f, err)
	}
}

// The probe finds the clusters in users' default data folders, unless they were stopped or are the node's own.
func TestProbeFindsLeftovers(t *testing.T) {
	testneed.Time(t)
	dir := t.TempDir()
	t.Chdir(dir) // the path of a socket must be short
	folder := func(home string) string { return home + "/.local/state/orch" }
	users := ""
	for _, home := range []string{"dead one", "node", "running", "stopped"} {
		users += fmt.Sprintf("user:x:1000:1000::%s/%s:/bin/sh\n", dir, home)
		write(t, 0o600, folder(home)+"/lock", strconv.Itoa(os.Getpid()))
		if home != "stopped" {
			l, err := net.Listen("unix", folder(home)+"/"+socket.Name)
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
		}
	}
	lock, err := os.Open(folder("running") + "/lock")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	me, err := exec.Command("stat", "-c", "%U", dir).Output()
	if err != nil {
		t.Fatal(err)
	}
	user := strings.TrimSpace(string(me))
	want := []Leftover{{user, folder(dir + "/dead one"), false}, {user, folder(dir + "/running"), true}}
	for _, s := range shells(t) {
		out, err := exec.Command(s[0], append(s[1:], "-c", probeScript, "orch", folder(dir+"/node"),
			"none", "none", "none", "1", write(t, 0o644, dir+"/passwd", users))...).Output()
		if err != nil {
			t.Fatalf("%v: %v", s, err)
		}
		f, err := parseFacts(string(out), time.Now())
		if err != nil {
			t.Fatalf("%v: %v\n%s", s, err, out)
		}
		got := slices.DeleteFunc(f.Leftovers, func(l Leftover) bool { return !strings.HasPrefix(l.Dir, dir) })
		if !slices.Equal(got, want) {
			t.Errorf("%v: %v, want %v", s, got, want)
		}
	}
}

// If the binary is gone, the probe asks the one that the agent still runs. It doesn't look at the other processes, of
// which a host may have thousands, not even at one with the same arguments, such as sudo.
func TestProbeFindsARemovedBinary(t *testing.T) {
	testneed.Time(t)
	dir := t.TempDir()
	t.Chdir(dir)
	shell, err := os.ReadFile("/bin/sh")
	require.NoError(t, err)
	// Each process is a copy of the shell, which takes orch's first argument for the name of a script.
	write(t, 0o644, dir+"/agent", "echo started; read -r _")
	write(t, 0o644, dir+"/version", "[ $# != 0 ] || echo orch v9")
	start := func(name string) {
		cmd := exec.CommandContext(t.Context(), write(t, 0o755, dir+"/"+name, string(shell)),
			"agent", "--dir", dir+"/data")
		cmd.Args[0] = "sh"
		_, err := cmd.StdinPipe()
		require.NoError(t, err)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
		_, err = out.Read(make([]byte, 1))
		require.NoError(t, err)
		require.NoError(t, os.Remove(cmd.Path))
	}
	for _, c := range []struct{ name, want string }{{"sudo", ""}, {"orch", "v9"}} {
		start(c.name)
		for _, s := range shells(t) {
			out, err := exec.Command(s[0], append(s[1:], "-c", probeScript, "orch",
				dir+"/data", dir+"/orch", "none", "none", "1", "none")...).Output()
			require.NoError(t, err, s)
			f, err := parseFacts(string(out), time.Now())
			require.NoError(t, err, s)
			require.Equal(t, c.want, f.Version, "%v, with a process of %s", s, c.name)
		}
	}
}

// The supervisor restarts its child, and ends it when it is stopped, even if the child hangs.
func TestSupervisor(t *testing.T) {
	testneed.Time(t)
	for _, s := range shells(t) {
		dir := t.TempDir()
		o := &Options{BinDir: dir, DataDir: dir + "/data", Hosts: []*Host{{}}}
		if err := o.defaults(); err != nil {
			t.Fatal(err)
		}
		// The first run exits at once; the second stays.
		write(t, 0o755, dir+"/orch", fmt.Sprintf(`#!/bin/sh
cd %s
[ -f once ] || { : >once; exit 3; }
trap '' TERM
echo "$@" >args
exec sleep 1000
`, dir))
		impatient := strings.Replace(o.supervise(), "nap 25 ", "nap 1 ", 1)
		file := write(t, 0o755, o.supervisor(), impatient)
		do := func(what string) error {
			out, err := exec.Command(s[0], append(s[1:], file, what)...).CombinedOutput()
			t.Logf("%v %s: %v %s", s, what, err, out)
			return err
		}
		if do("status") == nil {
			t.Error("it runs before start")
		}
		if err := do("start"); err != nil {
			t.Fatal(err)
		}
		tick := time.NewTicker(20 * time.Millisecond)
		for {
			if args, err := os.ReadFile(dir + "/args"); err == nil && string(args) == "agent --dir "+dir+"/data\n" {
				break
			}
			select {
			case <-t.Context().Done():
			case <-tick.C:
				continue
			}
			break
		}
		tick.Stop()
		if err := do("start"); err != nil || do("status") != nil {
			t.Error("a second start fails")
		}
		session, _ := os.ReadFile(dir + "/data/supervisor.pid")
		if err := do("stop"); err != nil || do("status") == nil {
			t.Error("it does not stop")
		}
		findSleeps := exec.Command("pgrep", "-a", "-s", strings.TrimSpace(string(session)), "sleep")
		if out, err := findSleeps.Output(); err == nil {
			t.Errorf("left: %s", out)
		}
		if out, err := exec.Command("pgrep", "-f", dir+"/orch").Output(); err == nil {
			t.Errorf("left: %s", out)
		}
		if text, _ := os.ReadFile(dir + "/data/orch.log"); !strings.Contains(string(text), "exit code 3") {
			t.Errorf("log: %s", text)
		}
	}
}
