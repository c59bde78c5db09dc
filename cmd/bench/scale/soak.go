package scale

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/wake"
)

const rolled = `v = param("v", default = "0")
stack("rolled", services = [
    service("s%d" % i, image = "web:1", env = {"V": v}, replicas = 10, ports = [80],
        update = rollout(parallelism = 2, monitor = "1s"))
    for i in range(10)
])`

// backGoal is the time after the loss of the leader by which 1,000 nodes with 100,000 tasks should be back.
const backGoal = 5 * time.Second

// soak lets 100 tasks crash each second. Each minute, it starts ten rollouts and kills the leader while they run. It
// fails if a rollout does, or if tasks are touched that haven't crashed.
func (c *cluster) soak() error {
	c.join()
	c.deploy(c.leader(), shapes(c.Nodes, c.Tasks)["networks"].request())
	c.deploy(c.leader(), c.playbook(rolled, 0))
	wake.Sleep(c.ctx, 10*time.Second) // tasks that crash earlier are restarted with a delay
	c.seen(true)
	var crashing sync.WaitGroup
	defer crashing.Wait()
	crashing.Go(func() {
		for next := time.Now(); wake.Sleep(c.ctx, time.Until(next)); next = next.Add(50 * time.Millisecond) {
			call[bool](c, c.agents, "Crash", 5)
		}
	})
	const format = "%-6v  %-10v  %-10v  %-8v  %-7v  %-8v  %-10v  %-8v  %-7v  %-7v  %-7v  %v\n"
	fmt.Fprintf(c.Out, format, "MINUTE", "NEXT WRITE",
		"NODES BACK", "ROLLOUTS", "RESTART", "REPLACED", "MEDIAN LAG", "LONGEST", "TOUCHED", "HEAP", "TASKS",
		"HEAP PER TASK")
	touched := 0
	var backs []time.Duration
	for minute := 1; minute <= c.Minutes; minute++ {
		began, old := time.Now(), c.leader()
		var stack string
		c.cost(old, "apply", func() { stack = c.apply(old, c.playbook(rolled, minute)) })
		wake.Sleep(c.ctx, 2*time.Second)
		write, back := c.failover(old)
		restart := c.start(old)
		e := c.leader()
		c.cost(e, "rollouts", func() { c.awaitRelease(e, stack) })
		rollouts := time.Since(began)
		wake.Sleep(c.ctx, time.Minute-rollouts)
		heap, seen := c.heap(e, "leader"), c.seen(true)
		tasks := call[int](c, e.process, "Tasks", true)
		if c.ctx.Err() != nil {
			break
		}
		touched, backs = touched+seen.Touched, append(backs, back)
		fmt.Fprintf(c.Out, format, minute, seconds(write), seconds(back), seconds(rollouts), seconds(restart),
			len(seen.Lags), seconds(percentile(seen.Lags, 50)), seconds(percentile(seen.Lags, 100)), seen.Touched,
			fmt.Sprintf("%.0f MB", heap/1e6), tasks, fmt.Sprintf("%.1f KB", heap/float64(tasks)/1e3))
	}
	if len(backs) > 0 {
		fmt.Fprintf(c.Out, "\nall nodes back after %s in the median, %s at most; goal: %s\n",
			seconds(percentile(backs, 50)), seconds(percentile(backs, 100)), seconds(backGoal))
	}
	if touched > 0 {
		c.check(errors.New("tasks were started or stopped although they had not crashed"))
	}
	return c.close()
}

// failover kills the leader, and returns the times until the next write, and until all nodes have their tables again.
func (c *cluster) failover(leader *engine) (write, back time.Duration) {
	others := slices.DeleteFunc(slices.Clone(c.engines), func(e *engine) bool { return e == leader })
	usedCPU := func(profile string) (all []time.Duration) {
		for i, p := range []*process{others[0].process, others[1].process, c.agents} {
			file := ""
			if profile != "" {
				file = c.profile(fmt.Sprint(profile, i))
			}
			all = append(all, call[time.Duration](c, p, "CPU", file))
		}
		return all
	}
	before, began := usedCPU("failover-"), time.Now()
	leader.kill()
	c.await(func() bool { return c.operator(others[0], fmt.Sprint("o", time.Now().UnixNano())) == nil })
	write = time.Since(began)
	c.awaitSessions()
	back = time.Since(began)
	after := usedCPU("")
	fmt.Fprintf(os.Stderr, "bench: %s: failover took %d connections; CPU time: engines %s and %s, agents %s\n",
		c.name, c.seen(false).Connections,
		seconds(after[0]-before[0]), seconds(after[1]-before[1]), seconds(after[2]-before[2]))
	return write, back
}

// leader returns the leader, once all engines vote.
func (c *cluster) leader() *engine {
	leader := c.engines[0]
	c.await(func() bool {
		r, err := clients.Call(c.ctx, c.engines[0].api().Info, &api.InfoRequest{})
		if err != nil {
			return false
		}
		states := map[string]int{}
		for _, s := range r.Engines {
			i := slices.IndexFunc(c.engines, func(e *engine) bool { return e.Address == s.Address })
			states[s.State]++
			if s.State == api.EngineLeader && i >= 0 {
				leader = c.engines[i]
			}
		}
		return states[api.EngineLeader] == 1 && states[api.EngineVoter] == len(c.engines)-1
	})
	return leader
}
