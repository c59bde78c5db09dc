package builtins

import (
	"go.starlark.net/starlark"

	"orch/engine/api"
)

func servicesKind(kind string) Kind {
	return list(Kind{Name: kind, Stub: kind + "_", read: func(v starlark.Value) (any, error) {
		if s, ok := v.(*Service); ok && s.Type() == kind {
			return s, nil
		} else if ok {
			return nil, wrongHint("a "+kind, v, "list it in "+s.Type()+"s")
		}
		return nil, wrong("a "+kind, v)
	}})
}

var stackFunc = &Func{
	Name: "stack",
	Doc: "Declares the stack: everything that the playbook deploys. A playbook calls it exactly once.\n" +
		"Networks, volumes, secrets and configs are included automatically with the services that use them.",
	Returns: "stack",
	Params: []Param{
		{Name: "name", Kind: textKind, Position: true,
			Doc: "Name within the cluster: a-z, 0-9 and -, at most 63 characters."},
		{Name: "services", Kind: servicesKind("service"), Default: "[]", Doc: "Its services, from service()."},
		{Name: "jobs", Kind: servicesKind("job"), Default: "[]", Doc: "Its jobs, from job()."},
		{Name: "on_failure", Kind: choice("rollback", "pause", "continue"), Default: `"rollback"`,
			Doc: "What happens to the release when one service's rollout fails. rollback: everything that the " +
				"release changed is rolled back, in reverse order. pause: no further service starts its rollout " +
				"until an operator steps in. continue: the other services are rolled out anyway."},
		{Name: "max_parallel", Kind: countKind, Default: "0",
			Doc: "Maximum number of services that are rolled out at the same time; 0 means no limit."},
		{Name: "labels", Kind: dict(scalarKind), Default: "{}", Doc: "Labels of the stack."},
		{Name: "notify", Kind: list(kindOf("notify")), Default: "[]",
			Doc: "Where to send the stack's events: notify()."},
		{Name: "ttl", Kind: durationKind, Default: "None",
			Doc: "Removes the stack this long after its newest release, as for a preview. Every `orch deploy` renews " +
				"it. Whenever such a stack is removed, its own volumes go to the trash, and their backups expire " +
				"with them. A stack that has no ttl can never get one."},
		{Name: "cluster", Kind: textKind, Default: "None",
			Doc: "Name of the cluster that it belongs on, as in `orch cluster info`. Any other refuses to deploy it."},
	},
	Elsewhere: map[string]string{
		"networks": "networks come along with the services on them",
		"volumes":  "volumes come along with the services that mount them",
		"secrets":  "secrets come along with the services that use them",
		"configs":  "configs come along with the services that use them",
	},
	Example: `stack("tick", services = [influxdb, telegraf, chronograf])`,
	build: func(c *call) (starlark.Value, error) {
		name := c.str("name")
		if c.run.Replays {
			c.errorf("", "a strategy can't declare a stack; only the playbook can")
			return c.newValue("stack", name, nil, nil), nil
		}
		if c.run.Spec != nil {
			c.errorf("", "a playbook has exactly one stack; the first is at %s", c.run.stackAt)
			return c.newValue("stack", name, nil, nil), nil
		}
		if c.has("name") && !isServiceName(name) {
			c.errorf("name", wantName, name)
		}
		c.run.stackAt = c.at
		b := &stackBuilder{call: c, from: map[string]*Value{}, spec: &api.StackSpec{
			Name: name, OnFailure: c.str("on_failure"), MaxParallel: int32(c.int("max_parallel")),
			Labels: c.dict("labels"), Ttl: c.duration("ttl"), Cluster: c.str("cluster"), Origin: c.origin(),
		}}
		b.build()
		c.run.Spec, c.run.Stack = b.spec, c.declared
		return c.newValue("stack", name, b.spec, nil), nil
	},
}
