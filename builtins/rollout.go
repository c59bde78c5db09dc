package builtins

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

// DefaultStrategy is what the spec of a rollout() without a strategy names; see spec.HasDefaultStrategy.
const DefaultStrategy = spec.Rolling

// amountKind returns the kind of a number of tasks or a percentage, of at least least.
func amountKind(least int, want string) Kind {
	read := func(v starlark.Value) (any, error) {
		switch v := v.(type) {
		case starlark.Int:
			if n, ok := v.Int64(); ok && n >= int64(least) && n <= 1<<31-1 {
				return strconv.FormatInt(n, 10), nil
			}
		case starlark.String:
			num, percent := strings.CutSuffix(string(v), "%")
			n, err := strconv.Atoi(num)
			isInRange := n >= least && (!percent || n <= 100)
			if err == nil && isInRange {
				return string(v), nil
			}
		}
		return nil, wrong(want, v)
	}
	return Kind{Name: "int or percentage", Stub: "int | str", read: read, written: writeNumber}
}

var (
	parallelismKind = amountKind(1, `a number of tasks such as 2, or a percentage such as "25%"`)
	shareKind       = amountKind(0, `a number of tasks such as 2 or 0, or a percentage such as "75%"`)
)

// orderIfServing asks for the default order also with a strategy; see stopFirstWithoutClients.
const orderIfServing = "start-first-if-serving"

var rolloutFunc = &Func{
	Name: "rollout",
	Doc: "How a service is updated to a new version: in batches, or with a strategy.\n" +
		"A strategy is a function, and the default one is automatic. @orch//rollout.star has rolling, canary, " +
		"blue_green, progressive, one_zone_at_a_time, rings and all_at_once; @orch//traffic.star has guarded, " +
		"weighted_canary and dark_launch; @orch//database.star has expand_contract and primary_last. " +
		"`orch doc NAME` describes each of them, and `orch doc r` explains how to write your own. A rollback policy " +
		"can't have a strategy or jobs, because the engine performs rollbacks itself.",
	Returns: "rollout",
	Params: []Param{
		{Name: "parallelism", Kind: parallelismKind, Default: "None",
			Doc: `Number of tasks replaced at the same time, or a percentage such as "25%". With None, ` +
				"an update begins with one task, and its batches grow as far as there is room."},
		{Name: "delay", Kind: durationKind, Default: `"0s"`, Doc: "Pause between batches."},
		{Name: "order", Kind: choice("start-first", "stop-first", orderIfServing), Default: "None",
			Doc: "start-first: the new task is ready before the old one stops. stop-first: the old task stops before " +
				"the new one starts. None means start-first, unless two tasks can't run side by side. That is the " +
				"case for services that write to a volume or host path that isn't shared, use a device, listen on " +
				"fixed host ports or have max_surge = 0, and for slots that only fit on the node of their old task. " +
				"A service without clients, such as a scheduler, also stops first: it has no port, route or health " +
				"check, no other service has it in depends_on or uses its address, and its containers have accepted " +
				"no connection. With a strategy, this is the default order of r.replace, and only " +
				"start-first-if-serving applies the rule for clients."},
		{Name: "monitor", Kind: durationKind, Default: `"10s"`,
			Doc: "How long new tasks must stay ready to count as successful. Applies to an update's first task, to " +
				"each batch of a fixed size, to a first release, and after scaling. A strategy monitors its own " +
				"tasks, so with one, this applies only to tasks that it doesn't see."},
		{Name: "max_failure_ratio", Kind: ratioKind(), Default: "0.0",
			Doc: "Fraction of tasks that may fail, from 0 to 1."},
		{Name: "on_failure", Kind: choice("rollback", "pause", "continue"), Default: `"rollback"`,
			Doc: "What to do when too many tasks fail. With a strategy: what to do when the deadline passes, or a " +
				`job in before or after fails; "continue" then rolls back.`},
		{Name: "min_available", Kind: shareKind, Default: "None",
			Doc: `Number of tasks that keep serving throughout, or a percentage such as "75%". ` +
				"None means all but parallelism."},
		{Name: "max_surge", Kind: shareKind, Default: "None",
			Doc: `Maximum number of extra tasks, or a percentage such as "25%". None means as many as the service ` +
				"has replicas."},
		{Name: "deadline", Kind: durationKind, Default: "None",
			Doc: "Time limit for the whole rollout; None means 24h."},
		{Name: "supersede", Kind: choice("cancel", "queue"), Default: "None",
			Doc: "What a newer version does to a rollout in progress. cancel: it ends that rollout. queue: it waits " +
				"for that rollout to finish. None means cancel."},
		{Name: "before", Kind: servicesKind("job"), Default: "[]",
			Doc: "Jobs to run before the update, one after another. They run at no other time."},
		{Name: "after", Kind: servicesKind("job"), Default: "[]",
			Doc: "Jobs to run after the update, before the rollout counts as successful. They run at no other time."},
		{Name: "strategy", Kind: strategyKind, Default: "None",
			Doc: "Function that performs the rollout, defined as def NAME(r, ...) at the top level of a module."},
		{Name: "params", Kind: anyKind, Default: "None",
			Doc: "Dict of additional arguments for the strategy. The values must be representable as JSON."},
		{Name: "snapshot", Kind: list(mountedKind), Default: "[]",
			Doc: "Volumes to copy on their node before the update and its jobs, so that a rollback can take the " +
				"data back, too. It does so by itself only if nothing that writes to the data has served since; " +
				"otherwise use `orch stack rollback --data`."},
	},
	Elsewhere: map[string]string{
		"failure_action":    "use on_failure",
		"progress_deadline": "use deadline",
		"max_unavailable":   "use min_available",
	},
	Example: `update = rollout(parallelism = "25%", order = "start-first", monitor = "30s")`,
	build:   func(c *call) (starlark.Value, error) { return c.rollout(), nil },
}

// rollingOnlyParams are the parameters that don't apply with a strategy, which may take
// them by params.
var rollingOnlyParams = []string{"parallelism", "delay", "max_failure_ratio"}

func (c *call) rollout() *Value {
	r := &api.RolloutPolicy{
		Order: c.str("order"), OnFailure: c.str("on_failure"), Supersede: c.str("supersede"),
		MinAvailable: c.str("min_available"), MaxSurge: c.str("max_surge"),
		Monitor: c.duration("monitor"), Deadline: c.duration("deadline"),
		Before: c.jobNames("before"), After: c.jobNames("after"), Snapshot: c.volumeNames("snapshot"),
		Origin: c.origin(),
	}
	if r.Deadline != nil && r.Deadline.AsDuration() == 0 {
		c.errorf("deadline", "deadline must be more than 0s")
	}
	if c.has("strategy") {
		for _, p := range rollingOnlyParams {
			if c.has(p) {
				c.errorf(p, "%s doesn't apply with strategy: pass it in params, if the strategy takes it", p)
			}
		}
		r.Strategy, r.ParamsJson = c.function(strategyRole)
	} else {
		if c.has("params") {
			c.errorf("params", "params are arguments of a strategy: add strategy = FUNCTION")
		}
		r.Strategy = DefaultStrategy
		r.Parallelism = cmp.Or(c.str("parallelism"), "1")
		r.FixedParallelism = c.str("parallelism") == "1"
		r.Delay = c.duration("delay")
		r.MaxFailureRatio = get[float64](c, "max_failure_ratio")
	}
	v := c.newValue("rollout", r.Order, r, nil)
	if r.ParamsJson != "" {
		v.attrs = starlark.StringDict{"params": frozenJSON(r.ParamsJson)}
	}
	return v
}

func (c *call) jobNames(param string) []string {
	var names []string
	for _, x := range get[[]any](c, param) {
		names = append(names, x.(*Service).spec.Name)
	}
	return names
}

// volumeNames returns the names of the volumes in a list parameter, sorted.
func (c *call) volumeNames(param string) []string {
	var names []string
	for _, x := range get[[]any](c, param) {
		names = append(names, volumeName(x))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
