package playtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.starlark.net/starlark"

	"orch/engine/simulate"
	"orch/internal/span"
	"orch/playbooks/eval"
)

var simulateMethod = &method{
	name: "t.simulate", returns: "simulation",
	params: []param{
		{name: "path", doc: "Path of the playbook, as for load().", position: true},
		{name: "params", text: "{}", doc: "Its parameters in the new release, by name.", position: true},
		{name: "before", text: "None",
			doc: `Its parameters in the older release. The two releases differ only in what these change.
None means the same services and jobs, each with an older version.`},
		{name: "nodes", text: "3",
			doc: `Number of nodes, which are n1, n2, ...; or a list of their labels, [{"zone": "a"}, {"zone": "b"}],
or a dict of labels by name, {"big": {"disk": "ssd"}}.`},
		{name: "others", text: "{}",
			doc: `Playbooks of other stacks that run in the cluster, with their parameters: {"infra.star": {"size": 3}}.
Without them, whatever external() and network(external = True) refer to exists and works.`},
		{name: "start", text: "{}",
			doc: `How long tasks take from their start until they are ready, by service: {"web": "30s"},
or named as in unhealthy. By default, they are ready immediately.`},
		{name: "unhealthy", text: "[]",
			doc: `Tasks that never become ready, by service and version, "web@new", or by slot, "web.2@new".
A dict gives the time after which they stop being ready: {"web@new": "20s"}.
Like crash, it applies only to tasks created since the release started.
" on LABEL=VALUE" after any such name restricts it to nodes with that label: "web@new on zone=b".`},
		{name: "crash", text: "[]",
			doc: `Tasks that exit with code 1 before they are ready, named as in unhealthy;
a dict gives how long they stay ready before they crash.
"node:n2" is a node that goes down once the first new task is ready, or, in a dict,
after a time from the start of the release.`},
		{name: "probes", text: "{}",
			doc: `Results of the probes in a service's rollout, in order; the last one repeats: {"web": [True, False]}.
For an alert's probes, use the key "SERVICE:ALERT". By default, all probes pass.`},
		{name: "watch", text: "None",
			doc: `Check the alerts and run autoscale() during the release, and for this long after it: "10m", "1d".
Autoscaling starts 30 minutes before the release, with the requests and values of time 0.
None: alerts aren't checked, and autoscale() keeps its first count.`},
		{name: "requests", text: "{}",
			doc: `Requests per second that arrive at a service's published ports and routes: {"web": 200}.
A dict gives the rate from each time on: {"web": {"0s": 100, "5m": 1000}}. Times count from the
start of the release. Before the first one, the rate is 0; any higher rate keeps a service awake.
Requests are spread over its tasks as the ingress would, by the weights of r.traffic() if there are any.
probe.traffic and probe.compare then evaluate these requests, and ignore the probes argument.`},
		{name: "latency", text: "{}",
			doc: `Response time of tasks, by service, or named as in unhealthy: {"web@new": "80ms"}.
By default, 10ms.`},
		{name: "errors", text: "{}",
			doc: `Fraction of requests that fail, with the same keys as latency: {"web@new": 0.05}.`},
		{name: "signals", text: "None",
			doc: `Signals that an operator sends, a minute after a rollout starts to wait for one: ["promote"].
None: any signal; []: no signal.`},
		{name: "at", text: "None",
			doc: `When the release starts, in UTC: "Fri 16:30". None: on a Tuesday shortly after noon.`},
		{name: "move", text: "{}",
			doc: `Volumes or folders that an operator moves after the release, one after the other: {"data": "n2"}.
Use None as the node to let orch choose. "data on n1" names one of several copies.`},
		{name: "drain", text: "[]",
			doc: `Nodes that an operator drains after that, as with "orch node drain --volumes": ["n1"].`},
		{name: "max_stop", text: "None",
			doc: `Longest time that a move may stop its tasks: "1m". None: 20s.`},
		{name: "sizes", text: "{}",
			doc: `Sizes of volumes and folders: {"data": "20Gi"}. By default, 100Mi. A move copies 100Mi per second.`},
		{name: "writes", text: "{}",
			doc: `How much of a volume its tasks change per second: {"data": "5Mi"}. By default, almost nothing.`},
		{name: "kill_leader_at", text: "None",
			doc: `Number of an op of a rollout, from 0 as in ops(): the leader dies after its start,
and a new one takes over after three seconds.
Or a step of each move: check, prepare, copy, stop, last_pass, start or monitor.
"every": repeats the simulation for each op of each rollout and each step of each move,
with the leader killed there; the result must always be the same.`},
		{name: "capacity", text: "{}",
			doc: `Requests per second that one ready task of a service with autoscale() can handle: {"web": 100}.
It then uses one CPU. Further requests wait in a queue, and never time out.
With watch, it is required for a service that has requests and a scaling policy.`},
		{name: "values", text: "{}",
			doc: `What the probes of a service's scaling policy measure: {"worker": 500}, or over time as in requests.
While a value is None, the probe fails. The key "SERVICE:TEXT" applies to the probes whose URL,
query or command contains that text.`},
		{name: "pushes", text: "{}",
			doc: `New images under the tag of a service, by the time after the start of the release:
{"web": {"1h": "good", "7d": "bad"}}. The tasks of a bad one exit with code 1 before they are ready.
Tags are checked every six hours, and refresh() decides what is installed. It needs watch.`},
	},
	doc: `Simulates a release on a cluster that runs an older release.
It uses the engine's own code with a simulated clock: a rollout of minutes takes milliseconds.
The simulation ends with the release, or when only an operator could continue it; moves and drains follow.
To simulate autoscaling without a rollout, give before the same parameters as params: before = {}.
If a scaling policy fails, so does the simulation, unless the cause is a probe without a value.
The result has
  .release            succeeded, rolled_back, paused, failed or needs_operator; under_way if it didn't end within a week
  .outcome(SERVICE)   the same for a service's rollout; for a service without one,
                      unchanged, changed (without new tasks), created or removed
  .reason(SERVICE)    why; without SERVICE, why the release ended as it did
  .ops(SERVICE)       the steps of its rollout: .kind, .text, .slots, .nodes (of these slots, at the start of the op),
                      .ok, .reason, .failed, .engine (True if the engine, not the strategy, took the step),
                      .at and .ended, in seconds since the start of the release
  .tasks(SERVICE)     the tasks that run at the end: .slot, .version ("old" or "new"), .node, .state
  .running(SERVICE, VERSION)   number of tasks that serve, of one version or of both
  .max_unavailable(SERVICE)    largest number of slots without a serving task at any moment
  .max_surge(SERVICE)          largest number of tasks in addition to the slots
  .alerts(SERVICE)    with watch: the reasons of the alerts that are raised at the end, by name
  .scaling(SERVICE)   with watch, for a service with autoscale(), from the start of the release:
                      .changes of its count, each with .at (in seconds), .count, .reason,
                      and .kind (policy, sleep, wake or release);
                      .count at the end, .count_at(TIME), .peak, .task_minutes,
                      and .queued, the seconds in which requests were waiting for a task
  .moves              the moves in their order: .volumes (all that moved together), .source, .target, .steps,
                      .outcome (succeeded, failed or refused), .reason, and .stopped, in seconds
  .volumes            the nodes that have each volume or folder at the end: {"data": ["n2"]}
  .refreshes          with pushes, the automatic refreshes in their order: .at (in seconds), .services,
                      .outcome (as in .release), and .backups, the volumes that were backed up first
  .not_refreshed(SERVICE)      why no refresh is expected although its image is outdated at the end, or ""
  .notifications      what notify() would send: .to, .type, .text, .at
  .events             what an operator would have seen, as text
  .duration           of the release, in seconds`,
	example: `s = t.simulate("web.star", unhealthy = ["web@new"])
t.eq(s.outcome("web"), "rolled_back")
t.eq(s.max_unavailable("web"), 0)`,
	do: (*tester).simulate,
}

func (t *tester) simulate(c *call) (starlark.Value, error) {
	play, err := t.play(c)
	if err != nil {
		return nil, err
	}
	var killed bool
	every, err := c.kills(play, &killed)
	if err != nil {
		return nil, err
	}
	ctx, cancel := eval.WithTimeLimit(t.ctx, t.o.MaxTime)
	defer cancel()
	strategies := &eval.Resumer{Strategies: t.strategies}
	defer strategies.Close()
	play.Strategy = strategies
	played, err := playThrough(ctx, play, every)
	switch at := c.value("kill_leader_at"); {
	case err != nil:
		return nil, fmt.Errorf("t.simulate: %w", err)
	case play.Kill != nil && !killed:
		return nil, c.errorf("kill_leader_at", "is %s, but no rollout has that op", show(at))
	case play.KillMove != nil && !killed:
		return nil, c.errorf("kill_leader_at", "is %s, but no move gets to that step", at)
	}
	return simulationValue(played), nil
}

// playThrough simulates a release, and with every, repeats it with a killed leader.
func playThrough(ctx context.Context, play *simulate.Play, every bool) (*simulate.Played, error) {
	steady, err := play.Steady(ctx)
	if err != nil {
		return nil, err
	}
	played, err := play.Run(ctx, steady)
	if err != nil || !every {
		return played, err
	}
	return played, killEvery(ctx, play, steady, played)
}

// kills reads where the leader dies in a play, which sets killed once it has.
func (c *call) kills(play *simulate.Play, killed *bool) (every bool, err error) {
	note := func(dies bool) bool {
		*killed = *killed || dies
		return dies
	}
	switch v := c.value("kill_leader_at").(type) {
	case starlark.NoneType:
		return false, nil
	case starlark.String:
		if v == "every" {
			return true, nil
		}
		if slices.Contains(moveSteps, string(v)) {
			play.KillMove = func(_ int, step string) bool { return note(step == string(v)) }
			return false, nil
		}
	case starlark.Int:
		if n, ok := v.Int64(); ok && n >= 0 {
			play.Kill = func(_ string, op int) bool { return note(op == int(n)) }
			return false, nil
		}
	}
	return false, c.errorf("kill_leader_at",
		`must be the number of an op, from 0, or "every", or a step of a move (%s), not %s`,
		strings.Join(moveSteps, ", "), show(c.value("kill_leader_at")))
}

// start reads when the release starts: a day and a time of the week after the one in which simulations start.
func (c *call) start() (time.Time, error) {
	text, err := c.text("at")
	if err != nil || text == "" {
		return time.Time{}, err
	}
	// time.Parse checks the weekday's spelling, but ignores its value. So the day is found by its name.
	for day := range 7 {
		at := simulate.Epoch.AddDate(0, 0, 1+day).Truncate(24 * time.Hour)
		clock, err := time.Parse("Mon 15:04", text)
		if err == nil && strings.HasPrefix(text, at.Format("Mon ")) {
			sinceMidnight := clock.Sub(clock.Truncate(24 * time.Hour))
			return at.Add(sinceMidnight), nil
		}
	}
	return time.Time{}, c.errorf("at", `must be a day and a time such as "Fri 16:30", not %q`, text)
}

// play returns the simulation that a call describes.
func (t *tester) play(c *call) (*simulate.Play, error) {
	r, err := t.eval(c, "params")
	if err != nil {
		return nil, err
	}
	play := &simulate.Play{
		After:  simulate.Source{Spec: r.Spec, Bundle: r.Bundle, ParamsJSON: r.ParamsJSON},
		Before: simulate.Source{Spec: simulate.Older(r.Spec), Bundle: r.Bundle, ParamsJSON: r.ParamsJSON},
	}
	if _, ok := c.args["before"]; ok {
		old, err := t.eval(c, "before")
		if err != nil {
			return nil, fmt.Errorf("before: %w", err)
		}
		if old.Spec.Name != r.Spec.Name {
			return nil, c.errorf("before", "results in another stack, %q instead of %q", old.Spec.Name, r.Spec.Name)
		}
		play.Before = simulate.Source{Spec: old.Spec, Bundle: old.Bundle, ParamsJSON: old.ParamsJSON}
	}
	if play.Others, err = t.others(c); err != nil {
		return nil, err
	}
	if play.Nodes, err = c.nodes(); err != nil {
		return nil, err
	}
	if play.Start, err = c.start(); err != nil {
		return nil, err
	}
	play.SendsAllSignals = c.value("signals") == starlark.None
	if !play.SendsAllSignals {
		if play.Signals, err = c.list("signals"); err != nil {
			return nil, err
		}
	}
	if v := c.value("watch"); v != starlark.None {
		text, _ := starlark.AsString(v)
		if play.Watch, err = span.Parse(text); err != nil || play.Watch <= 0 {
			return nil, c.errorf("watch", `must be a time such as "10m", not %s`, show(v))
		}
	}
	s := &scenario{call: c, play: play}
	// readTraffic comes first, because readFates and readCapacity check which services have requests.
	return play, errors.Join(
		s.readTraffic(t.ctx), s.readFates(), s.readProbes(), s.readMoves(), s.readCapacity(), s.readValues(),
		s.readPushes())
}

// others returns the other stacks that a call names, in its order.
func (t *tester) others(c *call) (all []simulate.Source, err error) {
	if _, err := c.named("others"); err != nil || c.value("others") == starlark.None {
		return nil, err
	}
	for path, v := range c.value("others").(*starlark.Dict).Entries() {
		name, _ := starlark.AsString(path)
		params := &call{thread: c.thread, method: c.method, args: map[string]starlark.Value{"others": v}}
		named, err := params.named("others")
		if err != nil {
			return nil, c.errorf("others", "must give %q a dict of its params, not %s", name, show(v))
		}
		r, err := t.evalAt(c, name, named)
		if err != nil {
			return nil, fmt.Errorf("others: %w", err)
		}
		all = append(all, simulate.Source{Spec: r.Spec, Bundle: r.Bundle, ParamsJSON: r.ParamsJSON})
	}
	return all, nil
}
