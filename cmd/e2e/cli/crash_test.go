package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/internal/testseed"
)

// What outlives a command doesn't keep the files that its caller had open, such as a lock.
func TestFilesOfTheCaller(t *testing.T) {
	c := e2e.NewLocal(t)
	mine, theirs, err := os.Pipe()
	e2e.Must(t, err)
	defer mine.Close()
	cmd := c.Command("run", "-d", c.Write("a.star", `stack("s", services = [service("a", command = ["sleep", "1000"],
    stop_grace = "1s", update = rollout(monitor = "0s"))])`))
	cmd.ExtraFiles = []*os.File{theirs}
	out, err := cmd.CombinedOutput()
	theirs.Close()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	e2e.Must(t, mine.SetReadDeadline(time.Now().Add(e2e.Awaited)))
	if _, err := mine.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("somebody still has it open: %v", err)
	}
}

// newestRelease returns the number and the outcome of the stack's newest release.
func newestRelease(c *e2e.Local) (newest int, outcome string) {
	c.Helper()
	var all []struct {
		Number  int `json:"number,string"`
		Outcome string
	}
	out, err := c.Command("stack", "releases", "crash", "-o", "json").Output()
	if err != nil {
		c.Fatalf("orch stack releases: %v", err)
	}
	if err := json.Unmarshal(out, &all); err != nil {
		c.Fatal(err)
	}
	for _, r := range all {
		if r.Number > newest {
			newest, outcome = r.Number, r.Outcome
		}
	}
	return newest, outcome
}

// startUpdate starts `orch run`, and if asked waits until that has printed its release. The function that it returns
// kills the command, which runs an engine itself if it has found none, and reports whether it has printed a release.
func startUpdate(c *e2e.Local, await bool, args ...string) (end func() (isAcknowledged bool)) {
	cmd := c.Command(append([]string{"run"}, args...)...)
	out, err := cmd.StdoutPipe()
	e2e.Must(c.T, err)
	e2e.Must(c.T, cmd.Start())
	isAcknowledged := sync.OnceValue(func() bool {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), "Stack crash: release ") {
				return true
			}
		}
		return false
	})
	if await && !isAcknowledged() {
		c.Fatalf("orch run has made no release: %v", cmd.Wait())
	}
	return func() bool {
		_ = cmd.Process.Kill() // it may have ended with its engine
		defer cmd.Wait()
		return isAcknowledged()
	}
}

// The engine is killed at random moments, also during an update. No acknowledged release is lost, no task is touched
// without need, none runs twice, and the stack converges in the end.
func TestEngineKilled(t *testing.T) {
	c := e2e.NewLocal(t)
	r := testseed.Rand(t)
	word := fmt.Sprint(980000000 + rand.IntN(1000000)) // not from the seed: two runs would count each other's tasks
	path := c.Write("crash.star", `
word = param("word", default = "w0")
stack("crash", services = [
    service("steady", runtime = "process", replicas = 2, command = ["sleep", "`+word+`"],
        update = rollout(monitor = "0s")),
    service("rolled", runtime = "process", replicas = 2, command = ["sh", "-c", "exec sleep `+word+`"],
        env = {"WORD": word}, update = rollout(monitor = "50ms")),
])`)
	c.Start()
	c.Orch("run", path)
	before := c.Tasks()
	steady := func(when string) {
		t.Helper()
		tasks := c.Tasks()
		for _, id := range []string{"crash/steady.1#1", "crash/steady.2#1"} {
			now := tasks[id]
			if now.Status.RuntimeID != before[id].Status.RuntimeID || now.Status.RuntimeID == "" {
				t.Fatalf("%s: %s was touched: %+v, was %+v", when, id, now, before[id])
			}
		}
	}
	acknowledged := 1
	// The engine dies when it is idle, after it has acknowledged a release, while it resumes that release, and while a
	// release may be on its way.
	for round := range 4 {
		when := fmt.Sprintf("round %d", round)
		endUpdate := func() bool { return false }
		if round%2 == 1 {
			// On a busy machine, the engine would always be dead before the release is sent.
			endUpdate = startUpdate(c, round == 1, path, "--set", fmt.Sprint("word=w", round))
		}
		pause := time.NewTimer(time.Duration(r.IntN(300)) * time.Millisecond)
		<-pause.C
		c.Kill()
		if endUpdate() {
			acknowledged++
		}
		c.Start()
		if n, _ := newestRelease(c); n < acknowledged {
			t.Fatalf("%s: %d releases, %d were acknowledged", when, n, acknowledged)
		} else {
			acknowledged = n // a release may be committed though its response was lost
		}
		steady(when)
	}
	// Before its rollout has begun, the last release has four ready tasks, too.
	c.Eventually("the last release has succeeded", func() bool {
		_, outcome := newestRelease(c)
		return outcome == api.OutcomeSucceeded
	})
	c.Eventually("four tasks and no more", func() bool {
		n, versions := 0, map[string]bool{}
		for id, task := range c.Tasks() {
			if !task.Status.Ready {
				return false
			}
			if n++; strings.HasPrefix(id, "crash/rolled") {
				versions[task.Version] = true
			}
		}
		return n == 4 && len(versions) == 1
	})
	c.Eventually("four processes", func() bool { return len(e2e.Processes(word)) == 4 })
	var pids []string
	for _, task := range c.Tasks() {
		pids = append(pids, task.Status.RuntimeID)
	}
	slices.Sort(pids)
	if len(slices.Compact(pids)) != 4 {
		t.Errorf("pids %q", pids)
	}
	c.Orch("down")
	if left := e2e.Processes(word); len(left) != 0 {
		t.Errorf("left: %q", left)
	}
}

// `orch down` also stops the tasks of a cluster that was killed.
func TestDownAfterKill(t *testing.T) {
	c := e2e.NewLocal(t)
	word := fmt.Sprint(970000000 + rand.IntN(1000000))
	path := c.Write("crash.star", `
a = service("a", runtime = "process", command = ["sleep", "`+word+`"], update = rollout(monitor = "0s"))
stack("crash", services = [a])`)
	c.Start()
	c.Orch("run", path)
	c.Kill()
	if len(e2e.Processes(word)) != 1 {
		t.Error("the task ended with the engine")
	}
	c.Orch("down")
	if left := e2e.Processes(word); len(left) != 0 {
		t.Errorf("left: %q", left)
	}
}

// `orch agent --no-agent` exits without a cleanup, as does an engine that gets a second signal.
func TestDownFinishesTheCleanup(t *testing.T) {
	c := e2e.NewLocal(t)
	c.Start()
	c.Kill()
	agent := c.Command("agent", "--no-agent")
	e2e.Must(t, agent.Start())
	c.AwaitCluster()
	if out := c.Orch("down"); !strings.Contains(out, "Stopping all tasks") {
		t.Errorf("it didn't start the cluster again to clean up:\n%s", out)
	}
	e2e.Must(t, agent.Wait())
	if out := c.Orch("down"); !strings.Contains(out, "Nothing to stop") {
		t.Errorf("something is left:\n%s", out)
	}
}

// A cluster with locked keys can't start again for its cleanup, so `orch agent` has to finish that before it exits.
func TestDownWithLockedKeys(t *testing.T) {
	c := e2e.NewLocal(t)
	c.Start()
	c.Kill()
	agent := c.Command("agent")
	e2e.Must(t, agent.Start())
	c.AwaitCluster()
	c.Orch("cluster", "autolock", "on")
	c.Eventually("the keys are locked", func() bool {
		f, err := datadir.Read(c.Home)
		e2e.Must(t, err)
		_, err = f.Keys()
		return errors.Is(err, datadir.ErrLocked)
	})
	if out := c.Orch("down"); strings.Contains(out, "Stopping all tasks") {
		t.Errorf("the agent has left the cleanup to the command:\n%s", out)
	}
	e2e.Must(t, agent.Wait())
	if out := c.Orch("down"); !strings.Contains(out, "Nothing to stop") {
		t.Errorf("something is left:\n%s", out)
	}
}
