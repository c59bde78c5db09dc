package hosts

import (
	"os"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

//orch:covers engine/membership cmd/internal/bootstrap cmd/internal/daemon cmd/internal/sshexec

// A reset lists the data that it leaves. A later one deletes that on request, and nothing that belongs to others.
func TestBootstrapResetAndItsData(t *testing.T) {
	t.Parallel()
	set, o := sshHosts(t, 1, true)
	h := set.Hosts[0]
	docker := func(args ...string) string {
		out, err := e2e.Command(t, "docker", append([]string{"-H", "unix://" + h.Docker}, args...)...).Output()
		e2e.Must(t, err)
		return string(out)
	}
	inventory := o.file("hosts.txt", h.Addr+"\n")
	bootstrap := func(exit int, flags ...string) string {
		return o.run(exit, append([]string{"bootstrap", "-F", o.ssh, "--yes", inventory}, flags...)...)
	}
	e2e.Must(t, set.Load(t.Context(), e2e.Image))
	bootstrap(0)
	o.env = []string{"DOCKER_HOST=unix://" + h.Docker}
	e2e.Must(t, os.Mkdir(o.dir+"/db", 0o700))
	o.file("db/Dockerfile", "FROM "+e2e.Image+"\nENV TAG=db\n")
	o.run(0, "deploy", o.file("shop.star", `stack("shop", services = [service("db", image = build("db"),
    mounts = [mount("data", "/data")], update = rollout(monitor = "0s"))])`))
	// For a moment, the agent also has an anonymous volume, in which it reads the image's files.
	own := strings.TrimSpace(docker("volume", "ls", "-q", "--filter", "label=orch.cluster"))
	docker("volume", "create", "--label", "orch.cluster=another", "theirs")
	docker("volume", "create", "plain")

	e2e.Says(t, bootstrap(2, "--delete-data"), "--delete-data needs --reset")
	e2e.Says(t, bootstrap(0, "--reset", "--delete-data", "--dry-run"), "volumes would be deleted: "+own+"\n")
	e2e.Says(t, bootstrap(0, "--reset"), "volumes stay in Docker: "+own+"; `--reset --delete-data`",
		"images stay in Docker: localhost/orch/image:", "docker volume rm theirs\n")

	docker("create", "--name", "guest", "-v", own+":/data", e2e.Image)
	e2e.Says(t, bootstrap(2, "--reset", "--delete-data"), "volume is in use",
		"--reset --delete-data --ssh-config ", " --yes hosts.failed.txt")
	docker("rm", "guest")
	e2e.Says(t, bootstrap(0, "--reset", "--delete-data"), "1 host reset")
	if left := docker("volume", "ls", "-q"); left != "plain\ntheirs\n" {
		t.Errorf("the volumes are %q", left)
	}
	left := docker("image", "ls", "--format", "{{.Repository}}:{{.Tag}}")
	if strings.Contains(left, "localhost/orch/image") || !strings.Contains(left, e2e.Image) {
		t.Errorf("the images are %q", left)
	}
	e2e.Must(t, e2e.On(t, h, "test", "!", "-e", "/var/lib/orch.kept", "-a", "!", "-e", "/var/lib/orch.lock").Run())
	e2e.Says(t, bootstrap(0, "--reset", "--delete-data"), "0 hosts reset")
}
