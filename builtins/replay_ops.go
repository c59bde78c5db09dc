package builtins

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

// method is a function of r, such as r.replace.
type method struct {
	table *Func
	do    func(*Replay, *call) (starlark.Value, error)
}

// op returns a method whose ops are journaled. request returns the op of a call, or
// nil if there is nothing to do.
func op(f *Func, request func(*Replay, *call) *api.Op) method {
	f.Returns = "result"
	return method{f, func(p *Replay, c *call) (starlark.Value, error) {
		op := request(p, c)
		if op == nil && !c.bad { // nothing to do
			return emptyResult(), nil
		}
		return p.do(c, op)
	}}
}

var slotsKind = Kind{Name: "list of slots", Stub: "list[str]", read: sequence(textKind).read}

// slotsOrGroupKind reads a list of slots, or the name of a surge as string.
var slotsOrGroupKind = Kind{
	Name: "list of slots, or a surge's name", Stub: "list[str] | str",
	read: func(v starlark.Value) (any, error) {
		s, ok := v.(starlark.String)
		switch {
		case ok && strings.Contains(string(s), "."):
			return nil, wrongHint("a list of slots, or a surge's name", v, "put a slot in [ ]")
		case ok:
			return string(s), nil
		}
		return slotsKind.read(v)
	},
}

// hoursKind reads weekly hours as text.
var hoursKind = Kind{Name: "hours", Stub: "str", read: func(v starlark.Value) (any, error) {
	s, ok := v.(starlark.String)
	if !ok {
		return nil, wrong(`hours such as "Mon-Fri 09:00-17:00 Europe/Berlin"`, v)
	}
	if _, err := parseHours(string(s)); err != nil {
		return nil, hinted{": " + err.Error(), ""}
	}
	return string(s), nil
}}

var jobKind = Kind{Name: "job or its name", Stub: "job_ | str", read: func(v starlark.Value) (any, error) {
	switch v := v.(type) {
	case *Service:
		if v.isJob() {
			return v.spec.Name, nil
		}
	case starlark.String:
		if isServiceName(string(v)) {
			return string(v), nil
		}
	}
	return nil, wrong("a job or its name", v)
}}

var (
	groupParam = Param{Name: "name", Kind: textKind, Position: true, Doc: "Name of the surge: a-z, 0-9 and -."}
	probeParam = Param{Name: "probe", Kind: kindOf("probe"), Position: true,
		Doc: "A probe, such as probe.http() or probe.metric()."}
	duringParam = Param{Name: "during", Kind: hoursKind, Default: "None",
		Doc: "Count only the time within these hours, and finish within them. Give days, times and a time zone (UTC " +
			`by default): "Mon-Thu 09:00-17:00, Fri 09:00-12:00 Europe/Berlin".`}
	orderChoices    = choice("start-first", "stop-first")
	sampleCountKind = intKind(1, maxSamples)
)

// rMethods are the functions of r in the order of the manual.
var rMethods = []method{
	{slotsFunc, func(p *Replay, c *call) (starlark.Value, error) { return p.listSlots(c) }},
	{batchesFunc, func(p *Replay, c *call) (starlark.Value, error) { return p.batches(c) }},
	{groupsFunc, func(p *Replay, c *call) (starlark.Value, error) { return p.slotsBy(c) }},
	{holdersFunc, (*Replay).holders},
	op(&Func{
		Name: "r.replace",
		Doc: "Replaces the tasks in the given slots with tasks of the new version.\n" +
			"It doesn't wait for them to become healthy.",
		Params: []Param{
			{Name: "slots", Kind: slotsKind, Position: true,
				Doc: "Slots to replace, as returned by r.slots() and r.batches()."},
			{Name: "order", Kind: orderChoices, Default: "None", Position: true,
				Doc: "start-first: the new task is ready before the old one stops. None means the order set in " +
					"rollout()."},
		},
		Example: `r.replace(r.slots()[:1])`,
	}, func(p *Replay, c *call) *api.Op {
		slots := p.slotsOf(c, "slots", regularSlots)
		order := cmp.Or(c.str("order"), p.rollout.GetPolicy().GetOrder(), "start-first")
		if len(slots) == 0 {
			return nil
		}
		return &api.Op{Kind: api.OpReplace, Slots: slots, Order: order}
	}),
	op(&Func{
		Name: "r.surge",
		Doc: "Starts extra tasks of the new version, in addition to the service's regular tasks.\n" +
			"Calling it again with the same name scales the surge to n tasks in total. The result's .slots lists " +
			"their slots. It fails if they can't run next to the old tasks.",
		Params: []Param{
			groupParam,
			{Name: "n", Kind: parallelismKind, Position: true,
				Doc: `Number of tasks, or a percentage of the replicas such as "10%".`},
		},
		Example: `r.surge("canary", 1)`,
	}, func(p *Replay, c *call) *api.Op {
		name := c.surgeName()
		n, err := spec.BatchSize(c.str("n"), p.replicas())
		if err != nil && !c.bad {
			c.errorf("n", "%v", err)
		}
		return &api.Op{Kind: api.OpSurge, Group: name, Count: int32(n)}
	}),
	op(&Func{
		Name: "r.adopt",
		Doc: "Turns the tasks of a surge into regular tasks of the service.\n" +
			"The result's .slots lists their slots, and .removed lists the old slots that they replace. " +
			"A replicated service with local volumes keeps its slots instead: .slots get the new version, while the " +
			"surge's tasks, in .removed, serve for them.",
		Params:  []Param{groupParam},
		Example: `r.adopt("canary")`,
	}, func(p *Replay, c *call) *api.Op {
		return &api.Op{Kind: api.OpAdopt, Group: p.existingSurgeName(c)}
	}),
	op(&Func{
		Name:    "r.drop",
		Doc:     "Stops the tasks of a surge.",
		Params:  []Param{groupParam},
		Example: `r.drop("canary")`,
	}, func(p *Replay, c *call) *api.Op {
		return &api.Op{Kind: api.OpDrop, Group: p.existingSurgeName(c)}
	}),
	op(&Func{
		Name: "r.wait_healthy",
		Doc: "Waits until the given slots are healthy on the new version.\n" +
			"The result's .failed lists the slots that failed, including slots from earlier waits that have since " +
			"failed twice in 10 minutes.",
		Params: []Param{
			{Name: "slots", Kind: slotsOrGroupKind, Position: true, Doc: "Slots to wait for, or the name of a surge."},
			{Name: "min_healthy", Kind: durationKind, Default: `"0s"`, Doc: "How long each slot must stay healthy."},
			{Name: "timeout", Kind: durationKind, Default: "None",
				Doc: "Fail if the wait takes longer than this; None lets the engine choose."},
			{Name: "max_failed", Kind: countKind, Default: "0",
				Doc: "Number of slots that may fail. One more failure ends the wait."},
			duringParam,
			{Name: "error_rate", Kind: marginKind, Default: "None",
				Doc: "Also compare the requests to both versions meanwhile, and fail as r.watch does with this " +
					"error_rate. None ignores requests."},
		},
		Example: `if not r.wait_healthy(batch, min_healthy = "30s").ok: ...`,
	}, func(p *Replay, c *call) *api.Op {
		o := &api.Op{
			Kind: api.OpWaitHealthy, Duration: c.duration("min_healthy"), Timeout: c.duration("timeout"),
			MaxFailed: int32(c.int("max_failed")), During: c.str("during"),
		}
		if c.has("error_rate") {
			o.Probe = c.countProbe()
		}
		if group, ok := c.values[c.indexOf("slots")].(string); ok {
			o.Group = group
			p.checkSurgeExists(c, "slots", group)
			return o
		}
		o.Slots = p.slotsOf(c, "slots", regularAndSurgeSlots)
		if len(o.Slots) == 0 {
			return nil
		}
		return o
	}),
	op(&Func{
		Name: "r.pause",
		Doc: "Waits for a fixed time.\n" +
			`With during, r.pause("0s") waits until those hours start, and returns immediately within them.`,
		Params: []Param{
			{Name: "duration", Kind: durationKind, Position: true, Doc: "How long to wait."},
			duringParam,
		},
		Example: `r.pause("4h", during = "Mon-Fri 09:00-17:00 Europe/Berlin")`,
	}, func(_ *Replay, c *call) *api.Op {
		return &api.Op{Kind: api.OpPause, Duration: c.duration("duration"), During: c.str("during")}
	}),
	op(&Func{
		Name:    "r.check",
		Doc:     "Runs a probe once. The result is ok if it passes.",
		Params:  []Param{probeParam},
		Example: `r.check(probe.http(web.url(80)))`,
	}, func(_ *Replay, c *call) *api.Op {
		return &api.Op{Kind: api.OpCheck, Probe: c.passFailProbe("probe")}
	}),
	op(&Func{
		Name: "r.analyze",
		Doc: "Runs a probe repeatedly. The result is ok if it passes often enough.\n" +
			"It returns as soon as the probe has failed more than fail_limit times.",
		Params: []Param{
			probeParam,
			{Name: "interval", Kind: durationKind, Default: `"10s"`, Doc: "Time between samples."},
			{Name: "count", Kind: sampleCountKind, Default: "5", Doc: "Number of samples."},
			{Name: "fail_limit", Kind: countKind, Default: "0", Doc: "Number of samples that may fail."},
		},
		Example: `r.analyze(probe.metric("http://prometheus:9090", "errors", below = 1), interval = "30s", count = 10)`,
	}, func(_ *Replay, c *call) *api.Op {
		return &api.Op{
			Kind: api.OpAnalyze, Probe: c.passFailProbe("probe"), Interval: c.duration("interval"),
			Count: int32(c.int("count")), FailLimit: int32(c.int("fail_limit")),
		}
	}),
	trafficOp,
	watchOp,
	visitOp,
	{roomFunc, (*Replay).room},
	op(&Func{
		Name: "r.wait_signal",
		Doc:  "Waits for an operator's signal, such as `orch rollout promote SERVICE`.",
		Params: []Param{
			{Name: "name", Kind: textKind, Default: `"promote"`, Position: true, Doc: "Name of the signal."},
			{Name: "timeout", Kind: durationKind, Default: "None", Position: true,
				Doc: "Fail if no signal arrives within this time; None waits until the rollout's deadline."},
		},
		Example: `r.wait_signal("promote", timeout = "1h")`,
	}, func(_ *Replay, c *call) *api.Op {
		if name := c.str("name"); !isServiceName(name) {
			c.errorf("name", wantName, name)
		}
		return &api.Op{Kind: api.OpWaitSignal, Text: c.str("name"), Timeout: c.duration("timeout")}
	}),
	op(&Func{
		Name: "r.run",
		Doc:  "Runs one of the stack's jobs and waits for it to finish. The result is ok if it succeeds.",
		Params: []Param{
			{Name: "job", Kind: jobKind, Position: true, Doc: "The job or its name; declare it with on_demand = True."},
		},
		Example: `r.run("migrate")`,
	}, func(_ *Replay, c *call) *api.Op {
		return &api.Op{Kind: api.OpRun, Text: c.str("job")}
	}),
	op(&Func{
		Name: "r.event",
		Doc:  "Adds a message to the cluster's events (`orch events`).",
		Params: []Param{
			{Name: "text", Kind: textKind, Position: true, Secrets: true, Doc: "Text of the message."},
		},
		Example: `r.event("half of the tasks are new")`,
	}, func(_ *Replay, c *call) *api.Op {
		text := c.str("text")
		isEmpty := c.has("text") && text == "" // a missing text has been reported already
		if isEmpty || len(text) > maxEventText {
			c.errorf("text", "text must have 1 to %d bytes, not %d", maxEventText, len(text))
		}
		return &api.Op{Kind: api.OpEvent, Text: c.str("text")}
	}),
	op(&Func{
		Name: "r.succeed",
		Doc: "Ends the rollout as successful, so that later rollbacks return to this version.\n" +
			"Before that, the engine updates all slots that still lack the new version at once, drops surges that " +
			"were not adopted, and waits until all slots are healthy.",
		Example: `return r.succeed()`,
	}, func(*Replay, *call) *api.Op {
		return &api.Op{Kind: api.OpSucceed}
	}),
	op(&Func{
		Name: "r.fail",
		Doc:  "Ends the rollout as failed.",
		Params: []Param{
			{Name: "policy", Kind: choice("rollback", "pause", "continue"), Default: `"rollback"`, Position: true,
				Doc: "rollback: return to the old version. pause: leave everything as it is until an operator steps " +
					"in. continue: leave everything as it is, and continue the release."},
			{Name: "reason", Kind: textKind, Default: `""`, Position: true, Secrets: true,
				Doc: "Reason to show to operators."},
		},
		Example: `return r.fail("rollback", "the canary was unhealthy")`,
	}, func(_ *Replay, c *call) *api.Op {
		return &api.Op{Kind: api.OpFail, Policy: c.str("policy"), Text: c.str("reason"), Reason: c.str("reason")}
	}),
}

// methods are rMethods by their names within r.
var methods = map[string]method{}

func init() {
	for _, m := range rMethods {
		m.table.init()
		methods[strings.TrimPrefix(m.table.Name, "r.")] = m
	}
}

// surgeName reads the name of a surge that need not exist yet.
func (c *call) surgeName() string {
	name := c.str("name")
	if !c.bad && !isServiceName(name) {
		c.errorf("name", wantName, name)
	}
	return name
}

// existingSurgeName reads the name of a surge that the rollout has started.
func (p *Replay) existingSurgeName(c *call) string {
	name := c.str("name")
	if !c.bad {
		p.checkSurgeExists(c, "name", name)
	}
	return name
}

func (p *Replay) checkSurgeExists(c *call, arg, name string) {
	if !slices.Contains(p.groups, name) {
		message := fmt.Sprintf("%s: there was no surge %q", c.fn.Name, name)
		c.problem(Problem{Arg: arg, Index: 1, Message: message, Hint: Suggest(name, p.groups)})
	}
}
