package docker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"orch/cmd/e2e"
)

// A killed engine touches no container, and the next one finishes an update.
func TestEngineKilledOnDocker(t *testing.T) {
	c := e2e.NewLocal(t)
	ref := suiteImage(c)
	containers := func() []string {
		out, err := e2e.Command(t, "docker", "ps", "-a", "-q", "--filter", "ancestor="+ref).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Fields(string(out))
	}
	path := c.Write("crash.star", `
word = param("word", default = "w0")
stack("crash", services = [
    service("steady", image = "`+ref+`", pull = "never", entrypoint = ["/prog"], command = ["wait"],
        update = rollout(monitor = "0s")),
    service("rolled", image = "`+ref+`", pull = "never", entrypoint = ["/prog"], command = ["wait"],
        env = {"WORD": word}, update = rollout(monitor = "50ms")),
])`)
	c.Start()
	c.Orch("run", path)
	before := c.Tasks()["crash/steady.1#1"].Status.RuntimeID
	for round := range 3 {
		update := c.Command("run", path, "--set", fmt.Sprint("word=w", round+1))
		if err := update.Start(); err != nil {
			t.Fatal(err)
		}
		pause := time.NewTimer(time.Duration(100+200*round) * time.Millisecond)
		<-pause.C
		c.Kill()
		_ = update.Process.Kill() // it has started a cluster of its own if the engine was already dead
		_ = update.Wait()
		c.Start()
		if now := c.Tasks()["crash/steady.1#1"].Status.RuntimeID; now != before || now == "" {
			t.Fatalf("round %d: a container that needn't change was replaced: %s, was %s", round, now, before)
		}
		c.Orch("run", path, "--set", fmt.Sprint("word=w", round+1))
	}
	c.Eventually("two ready tasks", func() bool {
		n, tasks := 0, c.Tasks()
		for _, task := range tasks {
			if task.Status.Ready {
				n++
			}
		}
		return n == 2 && len(tasks) == 2
	})
	c.Orch("down")
	if left := containers(); len(left) != 0 {
		t.Errorf("left: %q", left)
	}
}
