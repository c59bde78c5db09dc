package builtins

import (
	"go.starlark.net/starlark"

	"orch/engine/api"
)

var roomFunc = &Func{
	Name: "r.room",
	Doc: "Returns how many tasks can be replaced at once.\n" +
		"It considers the order, max_surge, reservations, free addresses, and the memory that the old tasks really " +
		"use. It is 0 if each task should be monitored before the next one, because the service has data or roles. " +
		"The answer is recorded like the result of an action.",
	Returns: "int",
	Example: `for batch in r.batches(r.room() or 1): r.replace(batch)`,
}

func (p *Replay) room(c *call) (starlark.Value, error) {
	op, err := p.recorded(c, &api.Op{Kind: api.OpRoom})
	if err != nil {
		return nil, err
	}
	return starlark.MakeInt(int(op.Replicas)), nil
}
