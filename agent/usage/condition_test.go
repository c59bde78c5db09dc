package usage

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
)

// The files are those of the kernel's Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/.
func TestCondition(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"version 2": {
			"proc/7/cgroup":          "0::/c\n",
			"cgroup/c/memory.events": "low 0\nhigh 0\nmax 90\noom 4\noom_kill 3\noom_group_kill 0\n",
			"cgroup/c/pids.events":   "max 2\n",
			"cgroup/c/cgroup.events": "populated 1\nfrozen 1\n",
		},
		"version 1": {
			"proc/7/cgroup":                      "3:memory:/c\n2:pids:/c\n1:freezer:/c\n",
			"cgroup/memory/c/memory.oom_control": "oom_kill_disable 0\nunder_oom 0\noom_kill 3\n",
			"cgroup/pids/c/pids.events":          "max 2\n",
			"cgroup/freezer/c/freezer.state":     "FROZEN\n",
		},
		"a signal has stopped it": {
			"proc/7/cgroup":          "0::/c\n",
			"proc/7/stat":            "7 (a) S (b) T 1 7 7\n",
			"cgroup/c/memory.events": "oom_kill 3\n",
			"cgroup/c/pids.events":   "max 2\n",
		},
	} {
		dir := t.TempDir()
		for path, text := range files {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, path)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, path), []byte(text), 0o644))
		}
		r, err := open(filepath.Join(dir, "proc"), filepath.Join(dir, "cgroup"), filepath.Join(dir, "block"))
		require.NoError(t, err)
		conditions := Conditions{Reader: r}
		for range 2 { // the second time, it knows the cgroup
			all := conditions.Read(map[string][]task.Processes{
				"here": {{PID: 7, Cgroup: "/c"}}, "elsewhere": {{PID: 7, Cgroup: "other"}},
			})
			require.Equal(t, Condition{3, 2, true}, all["here"], name)
			require.Zero(t, all["elsewhere"], "another process has this id")
		}
	}
}

// The formats come from tcp4_seq_show in the kernel's net/ipv4/tcp_ipv4.c, and from net/ipv4/proc.c.
func TestOnlyAReachableTaskThatHasAcceptedConnectionsHasClients(t *testing.T) {
	const anyAddress, loopback, dockerDNS = "00000000", "0100007F", "0B00007F"
	for _, c := range []struct {
		address, accepted         string
		hasOwnNetwork, hasClients bool
	}{
		{anyAddress, "3", true, true},
		{anyAddress, "0", true, false},
		{loopback, "3", true, false},
		{dockerDNS, "3", true, false},
		{anyAddress, "3", false, false},
	} {
		dir := t.TempDir()
		for path, text := range map[string]string{
			"proc/7/cgroup":         "0::/c\n",
			"cgroup/c/cgroup.procs": "7\n",
			"proc/7/net/tcp":        "sl\n 0: " + c.address + ":1F90 00000000:0000 0A 0:0 0:0 0 0 0 12345 1\n",
			"proc/7/net/snmp":       "Tcp: ActiveOpens PassiveOpens\nTcp: 9 " + c.accepted + "\n",
		} {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, path)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, path), []byte(text), 0o644))
		}
		r, err := open(filepath.Join(dir, "proc"), filepath.Join(dir, "cgroup"), filepath.Join(dir, "block"))
		require.NoError(t, err)
		parts := []task.Processes{{PID: 7, Cgroup: "/c", Network: c.hasOwnNetwork}}
		require.Equal(t, c.hasClients, r.HasClients(parts), "%+v", c)
	}
}

func TestATaskOnTheHostListensOnlyOnItsOwnSockets(t *testing.T) {
	listen := func() *net.TCPListener {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		t.Cleanup(func() { l.Close() })
		return l
	}
	own, other := listen(), listen()
	file, err := own.File()
	require.NoError(t, err)
	defer file.Close()
	child := exec.CommandContext(t.Context(), "sleep", "600")
	child.ExtraFiles = []*os.File{file}
	require.NoError(t, child.Start())
	t.Cleanup(func() { _ = child.Wait() })
	r, err := New()
	require.NoError(t, err)
	p := task.Processes{PID: child.Process.Pid, Reaper: -1} // no supervisor, but of this host
	all, isKnown := r.Listening([]task.Processes{p})
	require.True(t, isKnown)
	require.Equal(t, []netip.AddrPort{netip.MustParseAddrPort(own.Addr().String())}, all)
	var listeners []string
	for _, at := range r.Listeners(p) {
		listeners = append(listeners, at.String())
	}
	require.Contains(t, listeners, other.Addr().String())
}
