package builtins

import (
	"fmt"
	"strings"
	"time"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
)

var resourcesFunc = &Func{
	Name:    "resources",
	Doc:     "Resource reservations and limits for a task.",
	Returns: "resources",
	Params: []Param{
		{Name: "cpus", Kind: cpusKind, Default: "None",
			Doc: "CPUs to reserve. A task runs only on a node that has this many unreserved."},
		{Name: "memory", Kind: sizeKind, Default: "None", Doc: "Memory to reserve."},
		{Name: "cpus_limit", Kind: cpusKind, Default: "None", Doc: "Maximum number of CPUs; None means no limit."},
		{Name: "memory_limit", Kind: sizeKind, Default: "None",
			Doc: "Maximum memory; a task that uses more is killed."},
		{Name: "pids", Kind: intKind(1, maxPids), Default: "None", Doc: "Maximum number of processes and threads."},
	},
	Example: `resources(cpus = 0.5, memory = "256Mi", memory_limit = "512Mi")`,
	build: func(c *call) (starlark.Value, error) {
		r := &api.Resources{
			CpusMilli: get[int64](c, "cpus"), CpusLimitMilli: get[int64](c, "cpus_limit"),
			Memory: get[int64](c, "memory"), MemoryLimit: get[int64](c, "memory_limit"),
			Pids: int64(c.int("pids")), Origin: c.origin(),
		}
		if r.MemoryLimit > 0 && r.Memory > r.MemoryLimit {
			c.errorf("memory_limit", "memory_limit is less than memory")
		}
		if r.CpusLimitMilli > 0 && r.CpusMilli > r.CpusLimitMilli {
			c.errorf("cpus_limit", "cpus_limit is less than cpus")
		}
		return c.newValue("resources", "", r, nil), nil
	},
}

var restartFunc = &Func{
	Name: "restart",
	Doc: "Restart policy: when to replace tasks that have exited.\n" +
		"The delay doubles with each restart (exponential backoff) and is reset after a healthy period.",
	Returns: "restart",
	Params: []Param{
		{Name: "condition", Kind: choice("any", "on-failure", "none"), Default: `"any"`, Position: true,
			Doc: "Which exits cause a restart."},
		{Name: "delay", Kind: durationKind, Default: `"1s"`,
			Doc: "Delay before the first restart. It doubles with each further restart."},
		{Name: "max_delay", Kind: durationKind, Default: `"1m"`, Doc: "Maximum delay."},
		{Name: "max_attempts", Kind: countKind, Default: "0", Doc: "Maximum number of restarts; 0 means no limit."},
		{Name: "window", Kind: durationKind, Default: "None",
			Doc: "Count only the restarts within this period; None counts all."},
	},
	Elsewhere: map[string]string{"name": "use condition"},
	Example:   `restart("on-failure", max_attempts = 5)`,
	build: func(c *call) (starlark.Value, error) {
		r := &api.RestartPolicy{
			Condition: c.str("condition"), Delay: c.duration("delay"), MaxDelay: c.duration("max_delay"),
			MaxAttempts: int32(c.int("max_attempts")), Window: c.duration("window"), Origin: c.origin(),
		}
		if r.Delay.AsDuration() > r.MaxDelay.AsDuration() {
			c.errorf("max_delay", "max_delay is less than delay")
		}
		return c.newValue("restart", r.Condition, r, nil), nil
	},
}

var dependencyTarget = Kind{Name: "service or job", Stub: "service_ | external_",
	read: func(v starlark.Value) (any, error) {
		if s, ok := v.(*Service); ok {
			return s, nil
		}
		if x, ok := v.(*Value); ok && x.kind == externalService {
			return x, nil
		}
		hint := ""
		if s, ok := v.(starlark.String); ok && strings.Contains(string(s), "/") {
			hint = fmt.Sprintf("write external(%s) for a service of another stack", s)
		}
		return nil, wrongHint("a service or job", v, hint)
	}}

// dependencyFunc returns the builtin of a condition: started, ready or done.
func dependencyFunc(condition, doc, example string, more ...Param) *Func {
	return &Func{
		Name: condition, Doc: doc, Returns: "dependency",
		Params: append([]Param{
			{Name: "of", Kind: dependencyTarget, Position: true,
				Doc: `Service or job to wait for. For one in another stack, use external("STACK/NAME").`},
		}, more...),
		Example: example,
		build: func(c *call) (starlark.Value, error) {
			d := &api.Dependency{Condition: condition, Timeout: c.dependencyTimeout(), Origin: c.origin()}
			if condition == api.ConditionReady {
				d.Role = c.str("role")
				hasRole := get[any](c, "role") != nil // unlike c.has, this is false for an argument of the wrong type
				if err := spec.CheckRoleName(d.Role); err != nil && hasRole {
					c.errorf("role", "invalid role %q: %v", d.Role, err)
				}
			}
			v := c.newValue("dependency", condition, d, nil)
			if s := get[*Service](c, "of"); s != nil {
				d.Service = s.spec.Name
				if condition == "done" && !s.isJob() {
					c.errorf("of", "done() only applies to jobs, and %q is a service; use ready(%[1]s)", s.spec.Name)
				}
				if why := spec.LacksRole(s.spec, d.Role); why != "" && !s.bad && !c.bad {
					c.errorf("role", "%s", why)
				}
			} else if x := get[*Value](c, "of"); x != nil {
				d.Service = x.name
			}
			return v, nil
		},
	}
}

// jobTimeout is the timeout of done() that stands for the job's own.
const jobTimeout = "job"

var doneTimeoutKind = Kind{Name: `duration or "job"`, Stub: "str", read: func(v starlark.Value) (any, error) {
	if v == starlark.String(jobTimeout) {
		return jobTimeout, nil
	}
	return readDuration(v)
}}

func (c *call) dependencyTimeout() *durationpb.Duration {
	if c.values[c.indexOf("timeout")] != jobTimeout {
		return c.duration("timeout")
	}
	if s := get[*Service](c, "of"); s != nil {
		return s.spec.Job.GetTimeout()
	}
	if !c.bad {
		c.errorf("timeout", `the timeout of another stack's job isn't known here: give a duration, such as "1h"`)
	}
	return nil
}

var waitParam = Param{Name: "timeout", Kind: durationKind, Default: `"5m"`, Doc: "How long to wait before failing."}

var dependencyFuncs = []*Func{
	dependencyFunc("started", "Waits until all tasks of a service are running.", `depends_on = [started(db)]`,
		waitParam),
	dependencyFunc("ready", "Waits until all tasks of a service are healthy.", `depends_on = [ready(db)]`, waitParam,
		Param{Name: "role", Kind: textKind, Default: "None",
			Doc: `One of the service's roles, such as "primary". Wait only until one healthy task has it.`}),
	dependencyFunc("done", "Waits until a job has succeeded.", `depends_on = [done(migrate, timeout = "job")]`,
		Param{Name: "timeout", Kind: doneTimeoutKind, Default: `"5m"`,
			Doc: `How long to wait before failing. "job" waits for as long as the job's own timeout lets it run.`}),
}

var (
	defaultDelay    = durationpb.New(time.Second)
	defaultMaxDelay = durationpb.New(time.Minute)
	// defaultRestart is restart() without arguments. Specs share it, so it must not
	// be changed.
	defaultRestart = &api.RestartPolicy{Condition: api.RestartAny, Delay: defaultDelay, MaxDelay: defaultMaxDelay}
)
