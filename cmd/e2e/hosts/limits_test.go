package hosts

import (
	"net"
	"testing"

	"orch/cmd/e2e"
)

//orch:covers agent/usage/limits*

// TestLimitsOfTasks: the doctor names the limits of the kernel that containers use up.
func TestLimitsOfTasks(t *testing.T) {
	t.Parallel()
	w, h := newSingleNode(t)
	w.Deploy("files", `ulimits = {"nofile": 64}, ports = [port(8888, publish = 9001, mode = "host")]`)
	w.Deploy("inodes", `mounts = [tmpfs("/cache", options = ["nr_inodes=100"])]`)
	w.Deploy("threads", `user = "54321", ulimits = {"nproc": 200}`)
	w.Deploy("ports", `sysctls = {"net.ipv4.ip_local_port_range": "40000 40099"}`)
	w.Doctor(h).Healed()

	for range 80 {
		c, err := net.DialTimeout("tcp", h.Addr+":9001", e2e.Awaited)
		e2e.Must(t, err)
		defer c.Close()
	}
	w.shellOn(h, `pid() { docker inspect -f '{{.State.Pid}}' $(docker ps -qf name=orch-$1-); }
		(cd /proc/$(pid inodes)/root/cache; ! touch $(seq 200) 2>/dev/null)
		for i in $(seq 180); do setpriv --reuid 54321 sleep 180 >/dev/null 2>&1 & done
		nsenter -n -t $(pid ports) bash -c 'own=$(hostname -I | cut -d " " -f 1)
			while exec {fd}<>/dev/tcp/$own/8888; do :; done; exec sleep 180' >/dev/null 2>&1 &`)
	w.Doctor(h).Finds("uses all or nearly all of its 64 open files", "in /cache of web.1 use all or nearly all of its "+
		"100 inodes", "of its 200 processes and threads", ":8888 use all or nearly all of the 100 local ports")
	out, _ := w.Command(h, "doctor").Output() // it exits with 1
	t.Logf("%s", out)
}
