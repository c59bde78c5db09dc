// Package scale measures how much time and memory engines take for many nodes and tasks. Agents are simulated, and use
// the real protocol.
package scale

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"orch/cmd/bench/simulated"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/wake"
)

// Config is the size of the cluster, and what to measure.
type Config struct {
	Nodes, Tasks int
	Only         string // comma-separated parts: shapes, plan, history or soak; empty: usualParts
	Minutes      int    // of the soak
	Orch         string // the binary, to measure commands
	Profile      string // folder for profiles of the engine; empty: none
	Out          io.Writer
}

const usualParts = "one,square,many,networks,plan"

// resyncGoal is the CPU time in which the nodes of the largest cluster should resync: a quarter of the 31 s that it
// took to send them everything again.
const (
	resyncGoal           = 31 * time.Second / 4
	fullNodes, fullTasks = 5000, 1_000_000
)

// result is what a shape took.
type result struct {
	shape
	took, cpu  time.Duration  // until all tasks were ready
	idle       float64        // cores, before there were tasks
	traffic    float64        // bytes per second and node meanwhile
	node, task float64        // bytes of heap for each
	ps         time.Duration  // of `orch ps`, the whole command
	lag        time.Duration  // from a crash until the next task is assigned
	updates    int            // of the endpoint table that nodes get for a crash
	writes     writes         // around a snapshot
	restart    time.Duration  // until the engine leads again after it was killed
	resync     time.Duration  // its CPU time from then until all nodes have their tables
	resent     simulated.Seen // meanwhile
}

// Run measures each part on new engines, and prints tables.
func Run(ctx context.Context, c Config) (err error) {
	if c.Nodes < 1 || c.Tasks < 100 {
		return errors.New("it takes at least 1 node and 100 tasks")
	}
	var all []result
	for name := range strings.SplitSeq(cmp.Or(c.Only, usualParts), ",") {
		switch s, known := shapes(c.Nodes, c.Tasks)[name]; {
		case known:
			cluster := c.newCluster(ctx, name, 1)
			cluster.Nodes = s.Nodes
			all, err = append(all, cluster.measure(s)), cluster.close()
		case name == "plan":
			err = c.newCluster(ctx, name, 1).plan()
		case name == "history":
			err = c.newCluster(ctx, name, 1).history(c.Tasks)
		case name == "soak":
			err = c.newCluster(ctx, name, 3).soak()
		default:
			err = errors.New("no such part: use one, square, many, networks, tenth, hundredth, plan, history or soak")
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return c.print(all)
}

const (
	mostListed = 100_000 // tasks up to which `orch ps` is measured
	crashes    = 21
)

func (c *cluster) measure(s shape) result {
	r, e := result{shape: s}, c.engines[0]
	pause := func() { wake.Sleep(c.ctx, api.LongestHeartbeat) }
	empty := c.heap(e, "empty")
	c.join()
	pause()
	joined := c.heap(e, "nodes")
	c.seen(true)
	took, cpu := c.cost(e, "idle", pause)
	r.traffic = float64(c.seen(false).Bytes) / took.Seconds() / float64(c.Nodes)
	r.idle, r.node = cpu.Seconds()/took.Seconds(), (joined-empty)/float64(c.Nodes)

	r.took, r.cpu = c.cost(e, "deploy", func() { c.deploy(e, s.request()) })
	pause() // tasks that crash earlier are restarted with a delay
	r.task = (c.heap(e, "tasks") - joined) / float64(s.tasks())
	if s.tasks() <= mostListed && c.check(c.operator(e, "bench")) {
		c.cost(e, "ps", func() { r.ps = c.command("ps") })
	}

	if c.seen(true).Endpoints == 0 && s.Networks > 0 {
		c.check(errors.New("the nodes got no endpoints"))
	}
	c.cost(e, "crashes", func() {
		for range crashes {
			call[bool](c, c.agents, "Crash", 1)
			wake.Sleep(c.ctx, 200*time.Millisecond)
			c.await(func() bool { return c.seen(false).Missing == 0 })
		}
	})
	seen := c.seen(true)
	r.lag, r.updates = percentile(seen.Lags, 50), seen.Updates/crashes

	e.kill()
	r.restart = c.start(e)
	_, r.resync = c.cost(e, "resync", c.awaitSessions)
	r.resent = c.seen(false)
	if r.resent.Touched > 0 {
		c.check(fmt.Errorf("%d tasks were started or stopped after the engine's restart", r.resent.Touched))
	}
	r.writes = c.snapshot(e) // last, as it would spare the restart its replay of the log
	return r
}

// print prints a column for each shape.
func (c Config) print(all []result) error {
	if len(all) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	row := func(title, format string, value func(result) any) {
		fmt.Fprint(w, title)
		for _, r := range all {
			fmt.Fprintf(w, "\t"+format, value(r))
		}
		fmt.Fprintln(w)
	}
	speed := func(r result) float64 { return float64(r.tasks()) / r.cpu.Seconds() }
	row("SERVICES x REPLICAS", "%s", func(r result) any { return r.shape })
	row("nodes", "%d", func(r result) any { return r.Nodes })
	row("all ready after", "%s", func(r result) any { return seconds(r.took) })
	row("CPU time until then", "%s", func(r result) any { return seconds(r.cpu) })
	row("tasks per CPU second", "%.0f", func(r result) any { return speed(r) })
	row("ratio to the first", "%.2f", func(r result) any { return speed(r) / speed(all[0]) })
	row("cores for idle nodes", "%.3f", func(r result) any { return r.idle })
	row("traffic of an idle node, with TLS", "%.0f B/s", func(r result) any { return r.traffic })
	row("heap per node", "%.0f KB", func(r result) any { return r.node / 1000 })
	row("heap per task", "%.1f KB", func(r result) any { return r.task / 1000 })
	row("orch ps", "%v", func(r result) any {
		if r.ps == 0 {
			return "-"
		}
		return r.ps.Round(time.Millisecond)
	})
	row("crash to next assignment", "%v", func(r result) any { return r.lag.Round(time.Millisecond) })
	row("table updates per crash", "%d", func(r result) any { return r.updates })
	row("slowest write without a snapshot", "%v", func(r result) any { return r.writes.calm.Round(time.Millisecond) })
	row("slowest write during one", "%v", func(r result) any { return r.writes.during.Round(time.Millisecond) })
	row("restart of the engine", "%s", func(r result) any { return seconds(r.restart) })
	row("CPU time to resync all nodes", "%s", func(r result) any { return seconds(r.resync) })
	row("goal for that", "%s", func(r result) any {
		if r.Nodes != fullNodes || r.tasks() != fullTasks {
			return "-"
		}
		return seconds(resyncGoal)
	})
	row("connections for that", "%d", func(r result) any { return r.resent.Connections })
	row("tasks sent again", "%d", func(r result) any { return r.resent.Assigned })
	row("endpoints sent again", "%d", func(r result) any { return r.resent.Endpoints })
	return w.Flush()
}

const planned = `v = param("v", default = "0")
stack("planned", services = [
    service("s%d" % i, command = ["true"], env = {"V": v if i == 0 else ""}, update = rollout(monitor = "0s"))
    for i in range(1000)
])`

// plan measures the engine's part of `orch plan`, with the evaluation.
func (c *cluster) plan() error {
	e := c.engines[0]
	c.join()
	plan := func(what string, v int) (took time.Duration) {
		r := c.playbook(planned, v)
		c.cost(e, what, func() {
			took = c.median(func() error {
				request := &api.PlanRequest{Bundle: r.Bundle, ParamsJson: r.ParamsJson}
				_, err := clients.Call(c.ctx, e.api().Plan, request)
				return err
			})
		})
		return took
	}
	first := plan("new", 1)
	c.deploy(e, c.playbook(planned, 1))
	if changed := plan("changed", 2); c.ctx.Err() == nil {
		fmt.Fprintf(c.Out, "plan of 1000 services: %s if new, %s with one field changed\n\n",
			seconds(first), seconds(changed))
	}
	return c.close()
}
