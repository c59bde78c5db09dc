package together

import (
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// sicknesses are faults that only make a release slow. Each passes by itself, and is given the release's stack.
var sicknesses = map[string]func(c *cluster, stack string){
	// Starts take minutes, and the nodes take turns in being silent for a while.
	"slow-docker": func(c *cluster, stack string) {
		for range 2 {
			c.Hold(stack+"/", api.TaskState_TASK_STATE_STARTING)
			for range 3 {
				for _, host := range hosts {
					c.withoutDocker(12*time.Second, host)
				}
			}
			c.withoutDocker(40*time.Second, hosts...)
			c.EndHold(stack + "/")
			c.advance(time.Second)
		}
	},
	// The checks of all tasks time out, whether they are old or new.
	"slow-checks": func(c *cluster, stack string) {
		var slow []string
		for _, svc := range c.State.View().ServicesOf(stack) {
			for _, t := range c.State.View().TasksOf(svc.Id) {
				if t.Run == 0 && c.SetSlow(t.Id) {
					slow = append(slow, t.Id)
				}
			}
		}
		c.Hold(stack+"/", api.TaskState_TASK_STATE_RUNNING)
		c.advance(3 * time.Minute)
		c.EndHold(stack + "/")
		for _, id := range slow {
			c.SetReady(id, true)
		}
	},
	// The leader's disk hangs, and with it that host's Docker. Another engine takes over.
	"hanging-disk": func(c *cluster, _ string) {
		c.loseLeader(10 * time.Second)
		c.withoutDocker(3*time.Minute, hosts[0])
	},
}

// withoutDocker lets a time pass in which the Docker of some hosts hangs, unless they have another fault.
func (c *cluster) withoutDocker(d time.Duration, hosts ...string) {
	for _, host := range hosts {
		if n := c.State.View().NodeNamed(host); n.GetStatus() == api.NodeUp && spec.RuntimeError(n, "docker") == "" {
			c.check(c.DockerHangs(host))
			defer func() { c.check(c.DockerReturns(host)) }()
		}
	}
	c.advance(d)
}

// maxSickAttempts is how many tasks a slot may get in a release on sick hosts.
const maxSickAttempts = 4

// releaseWhileSick replaces the tasks of a service twice, the second time during a sickness. If the first release
// succeeds, then the second is a good one, too.
func (c *cluster) releaseWhileSick(sickness, service string) {
	stack, _, _ := strings.Cut(service, "/")
	release := func(meanwhile func()) *api.Release {
		before := c.State.View().Stack(stack).GetRelease()
		_, _ = c.run("orch service restart " + service + " &") // the cluster may refuse it
		meanwhile()
		c.advance(8 * time.Minute)
		return c.State.View().Release(stack, before+1)
	}
	hasTasks := len(c.State.View().TasksOf(service)) > 0 // otherwise the first release replaces none, and shows nothing
	if release(func() {}).GetOutcome() != api.OutcomeSucceeded || !hasTasks {
		return
	}
	before := c.State.View()
	r := release(func() { sicknesses[sickness](c, stack) })
	if r != nil && r.Outcome != api.OutcomeSucceeded {
		c.failf("a good release didn't succeed: with %s, it ends as %q", sickness, r.Outcome)
	}
	for _, t := range c.State.View().TasksOf(service) {
		if old := state.Latest(before.TasksIn(t.SlotId)); old != nil && t.Attempt > old.Attempt+maxSickAttempts {
			c.failf("a slot hops between nodes: with %s, %s follows %s", sickness, t.Id, old.Id)
		}
	}
}
