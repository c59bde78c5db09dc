package hosts

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

//orch:covers internal/traffic engine/monitor/review engine/control/rollout playbooks/lib/traffic.star

const guardedShop = `load("@orch//traffic.star", "guarded")
image, tag = "` + e2e.Image + `", param("tag")
purge = job("purge", image = image, command = ["migrate", "/tmp/purged", "v1"], on_rollback = "always")
warm = job("warm", image = image, command = ["migrate", "/tmp/warmed", "v1"])
web = service(
    "web", image = image, replicas = 3, env = {"TAG": tag, "FAULT": param("fault", default = "")},
    ports = [port(8888, publish = 9090, protocol = "http")], health = health.http("/health", port = 8888),
    update = rollout(
        strategy = guarded, monitor = "1s", params = {"standby": param("standby", default = "2s")},
        after = [purge, warm],
    ),
)
stack("shop", services = [web], jobs = [purge, warm])
`

func TestGuardedRollouts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	playbook := filepath.Join(w.Dir, "shop.star")
	e2e.Must(t, os.WriteFile(playbook, []byte(guardedShop), 0o644))
	w.Orch(w.Hosts[0], "run", playbook, "--set", "tag=v1")

	t.Log("a good release loses no request")
	good := w.load(9090, 1, false, w.Hosts...)
	require.Contains(t, w.Orch(w.Hosts[0], "run", playbook, "--set", "tag=v2"), "web: the new version failed 0 of ")
	w.none(good)

	t.Log("one that fails its requests doesn't get past the first step")
	bad := w.load(9090, 1, false, w.Hosts...)
	out, err := w.Command(w.Hosts[0], "run", playbook, "--set", "tag=v3", "--set", "fault=errors").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "was rolled back: web: with 5% of the traffic, the new version failed ")
	bad.stop()
	bad.work.Wait()
	require.Less(t, bad.failed.Load()*20, bad.asked.Load())

	t.Log("a rollback during the standby starts no task")
	areThree := func() bool { return len(w.Containers("shop", w.Hosts...)) == 3 }
	w.Eventually("three containers are left", areThree)
	old := w.Containers("shop", w.Hosts...)
	during := w.load(9090, 1, false, w.Hosts...)
	deploy := w.Command(w.Hosts[0], "run", playbook, "--set", "tag=v4", "--set", "standby=1h")
	e2e.Must(t, deploy.Start())
	w.Eventually("the old tasks stand by", func() bool {
		return strings.Contains(w.Orch(w.Hosts[0], "rollout", "inspect", "shop/web"), "stand by")
	})
	out, _ = w.Command(w.Hosts[0], "plan", playbook, "--set", "tag=v5").CombinedOutput() // it exits with 3
	require.Contains(t, string(out), "release 4 of shop/web is still in its standby")
	said := w.Orch(w.Hosts[0], "rollback", "shop", "--yes")
	require.Contains(t, said, "Service shop/web goes back without job warm.")
	require.NotRegexp(t, "without job purge|in its standby", said)
	require.Contains(t, w.Orch(w.Hosts[0], "rollout", "inspect", "shop/web"), "run purge")
	require.Error(t, deploy.Wait())
	w.none(during)
	w.Eventually("three containers are left", areThree)
	require.Equal(t, old, w.Containers("shop", w.Hosts...))
}
