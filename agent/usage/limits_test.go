package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

// fakeKernel has the files of proc(5) and of one container's cgroup. The container's first process is 7.
type fakeKernel struct {
	*testing.T
	dir    string
	limits *Limits
	now    time.Time
	cpu    int
}

func newFakeKernel(t *testing.T) *fakeKernel {
	k := &fakeKernel{T: t, dir: t.TempDir(), now: time.Unix(1e9, 0)}
	k.write("proc/7/cgroup", "0::/c\n")
	k.write("proc/loadavg", "0.20 0.18 0.12 1/500 11206\n")
	k.write("cgroup/c/cgroup.procs", "7\n")
	k.run()
	r, err := open(k.dir+"/proc", k.dir+"/cgroup", k.dir+"/block")
	require.NoError(t, err)
	k.limits = &Limits{Reader: r, InNamespace: func(_ string, do func() error) error { return do() }}
	return k
}

func (k *fakeKernel) write(path, text string) {
	require.NoError(k, os.MkdirAll(filepath.Dir(filepath.Join(k.dir, path)), 0o755))
	require.NoError(k, os.WriteFile(filepath.Join(k.dir, path), []byte(text), 0o644))
}

// run lets the container use some CPU time.
func (k *fakeKernel) run() {
	k.cpu++
	k.write("cgroup/c/cpu.stat", fmt.Sprintf("usage_usec %d\n", k.cpu))
}

// process writes a process. Since Linux 6.2, the size of its folder fd is the number of its open files.
func (k *fakeKernel) process(pid, user, threads, files int) {
	folder := "proc/" + strconv.Itoa(pid)
	k.write(folder+"/limits", "Max processes   100   unlimited   processes\nMax open files   64   4096   files\n")
	k.write(folder+"/status", fmt.Sprintf("Uid:\t%d\t0\t0\t0\nFDSize:\t64\nThreads:\t%d\n", user, threads))
	k.write(folder+"/fd", strings.Repeat("x", files))
}

func (k *fakeKernel) read() map[string][]Gauge {
	k.now = k.now.Add(15 * time.Second)
	return k.limits.Read(map[string][]task.Processes{"t": {{PID: 7, Cgroup: "/c", Network: true}}}, k.now)
}

func TestOpenFilesAreOnlyCountedAfterATaskHasRun(t *testing.T) {
	k := newFakeKernel(t)
	k.process(7, 0, 1, 3)
	require.Empty(t, k.read()["t"])
	k.process(7, 0, 1, 64)
	require.Empty(t, k.read()["t"])
	k.run()
	full := []Gauge{{api.LimitOpenFiles, "", 64, 64}}
	require.Equal(t, full, k.read()["t"])
	require.Equal(t, full, k.read()["t"], "it is stuck")
}

func TestManyProcessesTakeTurns(t *testing.T) {
	k := newFakeKernel(t)
	pids := ""
	for pid := 7; pid < 207; pid++ {
		pids += fmt.Sprintln(pid)
	}
	k.write("cgroup/c/cgroup.procs", pids)
	k.process(150, 0, 1, 60)
	var found []int
	for range 6 {
		k.run()
		found = append(found, len(k.read()["t"]))
	}
	require.Equal(t, []int{0, 0, 1, 1, 1, 1}, found)
}

func TestTheThreadsOfAUserCountOnTheWholeHost(t *testing.T) {
	for user, want := range map[int][]Gauge{0: nil, 33: {{api.LimitUserProcesses, "33", 95, 100}}} {
		k := newFakeKernel(t)
		k.process(7, user, 5, 3)
		k.process(900, user, 90, 3)
		k.process(901, 1000, 400, 3)
		require.Equal(t, want, k.read()["t"])
	}
}

// Dovecot's login processes give up the right to fork, and most descriptors: see main_preinit and main_init in
// src/login-common/main.c of https://github.com/dovecot/core.
func TestAProcessThatHasConfinedItselfIsAtNoLimit(t *testing.T) {
	k := newFakeKernel(t)
	k.process(7, 102, 1, 30)
	k.write("proc/7/limits", "Max processes   1   1   processes\nMax open files   31   31   files\n")
	require.Empty(t, k.read()["t"])
}

func TestLocalPorts(t *testing.T) {
	const established, timeWait = "01", "06"
	toDatabase := func(i int) string { return fmt.Sprintf("0500C80A:%04X 0600C80A:1538", 40000+i) }
	fromClients := func(i int) string { return fmt.Sprintf("0500C80A:0050 0600C80A:%04X", 40000+i) }
	toMany := func(i int) string { return fmt.Sprintf("0500C80A:%04X 0%d00C80A:1538", 40000+i, i%4) }
	full := []Gauge{{api.LimitLocalPorts, "10.200.0.6:5432", 100, 100}}
	for name, c := range map[string]struct {
		ends         func(int) string
		state, reuse string
		want         []Gauge
	}{
		"open":                 {toDatabase, established, "1", full},
		"closed":               {toDatabase, timeWait, "2", full},
		"closed, but reusable": {toDatabase, timeWait, "1", nil},
		"a server":             {fromClients, established, "2", nil},
		"many destinations":    {toMany, established, "2", nil},
	} {
		k := newFakeKernel(t)
		k.write("proc/sys/net/ipv4/ip_local_port_range", "40000\t40099\n")
		k.write("proc/sys/net/ipv4/tcp_tw_reuse", c.reuse+"\n")
		k.write("proc/7/net/sockstat", "sockets: used 9\nTCP: inuse 50 orphan 0 tw 50 alloc 9 mem 1\nUDP: inuse 1\n")
		table := "  sl  local_address rem_address   st\n"
		for i := range 100 {
			table += fmt.Sprintf("%4d: %s %s 0:0\n", i, c.ends(i), c.state)
		}
		k.write("proc/7/net/tcp", table)
		require.Equal(t, c.want, k.read()["t"], name)
	}
}

func TestLimitsOfTheHost(t *testing.T) {
	k := newFakeKernel(t)
	k.write("proc/sys/fs/file-nr", "483\t0\t9223372036854775807\n")
	require.Empty(t, k.read()[Host])
	k.write("proc/sys/fs/file-nr", "990\t0\t1000\n")
	k.write("proc/sys/kernel/pid_max", "800\n")
	k.write("proc/sys/kernel/threads-max", "510\n")
	k.write("proc/sys/net/netfilter/nf_conntrack_count", "128\n")
	k.write("proc/sys/net/netfilter/nf_conntrack_max", "128\n")
	require.Empty(t, k.read()[Host], "they are read less often")
	require.Equal(t, []Gauge{
		{api.LimitOpenFiles, "", 990, 1000}, {api.LimitProcessIDs, "", 800, 800}, {api.LimitThreads, "", 500, 510},
		{api.LimitConnections, "", 128, 128},
	}, k.read()[Host])
}

func TestWritableTmpfs(t *testing.T) {
	require.Equal(t, []string{"/dev", "/dev/shm", "/my cache"}, writableTmpfs(`1 0 0:1 / / rw - overlay overlay rw
2 1 0:2 / /dev rw,nosuid - tmpfs tmpfs rw,size=65536k
3 2 0:3 / /dev/shm rw,nosuid - tmpfs shm rw,size=65536k
4 1 0:4 / /my\040cache rw - tmpfs tmpfs rw
5 1 0:5 / /proc/acpi ro,relatime - tmpfs tmpfs ro
6 1 0:2 /null /proc/kcore rw - tmpfs tmpfs rw,size=65536k
7 1 0:6 / /data/hidden rw - tmpfs tmpfs rw
8 1 0:7 / /data rw - nfs4 server:/data rw
`))
}

// The files are those in the kernel's Documentation/admin-guide/cgroup-v2.rst and scheduler/sched-bwc.rst.
func TestATaskAtItsCPUQuota(t *testing.T) {
	k := newFakeKernel(t)
	use := func(cpus float64) []Gauge {
		k.cpu += int(cpus * 15e6)
		k.run()
		return k.read()["t"]
	}
	k.write("cgroup/c/cpu.max", "10000 100000\n")
	require.Empty(t, use(500), "what it has used before the first reading says nothing")
	require.Equal(t, []Gauge{{api.LimitCPUQuota, "", 95, 100}}, use(0.095))
	require.Empty(t, use(0.05))
	k.write("cgroup/c/cpu.max", "max 100000\n")
	require.Empty(t, use(2))

	legacy := &group{folders: map[string]string{"cpu": k.dir + "/cpu"}}
	k.write("cpu/cpu.cfs_period_us", "50000\n")
	for quota, want := range map[string]uint64{"-1\n": 0, "75000\n": 1500} {
		k.write("cpu/cpu.cfs_quota_us", quota)
		require.Equal(t, want, legacy.cpuQuota(make([]byte, bufferSize)))
	}
}
