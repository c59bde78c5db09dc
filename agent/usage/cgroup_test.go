package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
)

const scope = "/system.slice/docker-" + container + ".scope"

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
}

// A container that runs systemd or Docker moves its processes into cgroups below its own. The counters of a cgroup
// include those below it, but cgroup.procs doesn't (the kernel's Documentation/admin-guide/cgroup-v2.rst).
func TestNestedCgroups(t *testing.T) {
	for _, tc := range []struct{ files, path, folder string }{
		{"version1.txtar", "/docker/" + container, "/cgroup/pids/docker/" + container},
		{"version2.txtar", scope, "/cgroup" + scope},
	} {
		t.Run(tc.files, func(t *testing.T) {
			before, dir := recorded(t, tc.files)
			docker := task.Processes{PID: 1793, Cgroup: container}
			want := text(only(t, before, docker))

			membership, err := os.ReadFile(dir + "/proc/1793/cgroup")
			require.NoError(t, err)
			moved := strings.ReplaceAll(string(membership), tc.path, tc.path+"/init.scope")
			writeFile(t, dir+"/proc/1793/cgroup", moved)
			writeFile(t, dir+tc.folder+"/cgroup.procs", "")
			writeFile(t, dir+tc.folder+"/init.scope/cgroup.procs", "1793\n")
			writeFile(t, dir+tc.folder+"/system.slice/cgroup.procs", "")
			writeFile(t, dir+tc.folder+"/system.slice/cron.service/cgroup.procs", "1801\n")

			after, err := open(before.path, before.cgroups, before.block)
			require.NoError(t, err)
			require.Equal(t, want, text(only(t, after, docker)))
		})
	}
}

// writeBlockDevices writes what sysfs has for LVM and RAID on two disks. The links in "slaves" are those of
// bd_link_disk_holder in the kernel's block/holder.c.
func writeBlockDevices(t *testing.T, dir string) {
	for name, number := range map[string]string{
		"sda": "8:0", "sda/sda2": "8:2", "sda/sda3": "8:3", "sdb": "8:16",
		"md0": "9:0", "dm-0": "253:0", "dm-1": "253:1", "dm-2": "253:2",
	} {
		folder := dir + "/devices/" + name
		writeFile(t, folder+"/dev", number+"\n")
		if strings.Contains(name, "/") {
			writeFile(t, folder+"/partition", name[len(name)-1:]+"\n")
		} else {
			require.NoError(t, os.Mkdir(folder+"/slaves", 0o755))
		}
		require.NoError(t, os.MkdirAll(dir+"/block", 0o755))
		require.NoError(t, os.Symlink(folder, dir+"/block/"+number))
	}
	for upper, lowers := range map[string][]string{
		"md0": {"sda/sda2", "sdb"}, "dm-0": {"md0"}, "dm-1": {"sda/sda3"}, "dm-2": {"sda/sda3"},
	} {
		for _, lower := range lowers {
			link := dir + "/devices/" + upper + "/slaves/" + filepath.Base(lower)
			require.NoError(t, os.Symlink("../../"+lower, link))
		}
	}
}

func TestDiskTrafficCountsOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		devices map[string]diskTraffic
		want    diskTraffic
	}{
		"two disks": {map[string]diskTraffic{"8:0": {1, 2}, "8:16": {10, 20}}, diskTraffic{11, 22}},
		"LVM":       {map[string]diskTraffic{"253:1": {10, 20}, "8:0": {10, 20}}, diskTraffic{10, 20}},
		"two volumes": {
			map[string]diskTraffic{"253:1": {10, 20}, "253:2": {1, 2}, "8:0": {11, 22}}, diskTraffic{11, 22},
		},
		"LVM beside a plain partition": {
			map[string]diskTraffic{"253:1": {10, 20}, "8:0": {110, 220}}, diskTraffic{110, 220},
		},
		"LVM on a mirror": {
			map[string]diskTraffic{"253:0": {10, 20}, "9:0": {10, 20}, "8:0": {4, 20}, "8:16": {6, 20}},
			diskTraffic{10, 20},
		},
		"a layer that isn't listed": {
			map[string]diskTraffic{"253:0": {10, 20}, "8:0": {4, 20}, "8:16": {6, 20}}, diskTraffic{10, 20},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, dir := recorded(t, "version2.txtar")
			writeBlockDevices(t, dir)
			var stat string
			for number, d := range tc.devices {
				stat += fmt.Sprintf("%s rbytes=%d wbytes=%d rios=1 wios=1\n", number, d.read, d.written)
			}
			writeFile(t, dir+"/cgroup"+scope+"/io.stat", stat)
			u := only(t, r, task.Processes{PID: 1793, Cgroup: container})
			require.Equal(t, tc.want, diskTraffic{u.DiskRead, u.DiskWritten})
		})
	}
}
