package docker

import (
	"os"
	"os/exec"
	"testing"

	"orch/agent/image/registrytest"
	"orch/agent/runtime/runtimetest"
	"orch/cmd/e2e"
)

// A refresh installs the image that a tag has moved to, and so does a deployment unless that was undone.
func TestAStackIsRefreshed(t *testing.T) {
	c := e2e.NewLocal(t)
	c.UseDocker()
	program, err := os.ReadFile(runtimetest.Build(t))
	e2e.Must(t, err)
	r := registrytest.Start(registrytest.Config{Auth: registrytest.Token})
	defer r.Close()
	image := r.Host + "/app:1"
	publish := func(version string) {
		digest := r.Put("app", "1", map[string][]byte{"prog": program, "version": []byte(version)})
		t.Cleanup(func() { _ = exec.Command("docker", "image", "rm", "-f", image, image+"@"+digest).Run() })
	}
	runs := func(version string) {
		t.Helper()
		e2e.Says(t, c.Orch("exec", "shop/web", "/prog", "cat=/version"), version)
	}
	path := c.Write("shop.star", `stack("shop", services = [service("web", image = "`+image+`",
    entrypoint = ["/prog"], command = ["wait"], update = rollout(monitor = "0s"))])`)
	publish("first")
	c.Start()
	c.Orch("deploy", path)
	e2e.Says(t, c.Orch("stack", "refresh", "shop"), "Nothing to refresh")

	publish("second")
	e2e.Says(t, c.Orch("stack", "refresh", "shop", "--dry-run"), "task.image")
	runs("first")
	c.Orch("stack", "refresh", "shop", "web")
	runs("second")
	e2e.Says(t, c.Orch("deploy", path), "release 2 is unchanged")

	c.Orch("rollback", "shop")
	e2e.Says(t, c.Orch("deploy", path), "release 3 is unchanged")
	runs("first")
	e2e.Says(t, c.Orch("stack", "refresh", "shop", "--dry-run"), "the stack has tried before")

	publish("third")
	c.Orch("deploy", path)
	runs("third")
	c.Orch("down")
}
