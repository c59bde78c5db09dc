package builtins

import (
	"slices"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

var holdersFunc = &Func{
	Name: "r.holders",
	Doc: "Returns the slots whose tasks have a role now.\n" +
		"Roles move, so ask again before each batch. The answer is recorded like the result of an action.",
	Returns: "list of str",
	Params: []Param{
		{Name: "role", Kind: textKind, Default: "None", Position: true,
			Doc: "A role of the old or the new version. None means all roles with single = True; if there are " +
				"none, the list is empty."},
	},
	Example: `primaries = r.holders("primary")
r.replace([slot for slot in r.slots() if slot not in primaries])`,
}

// holders journals no op for a service without single roles, so older engines never meet one.
func (p *Replay) holders(c *call) (starlark.Value, error) {
	role, from, to := c.str("role"), p.rollout.From.GetTask(), p.rollout.To.GetTask()
	if role == "" && !slices.ContainsFunc(slices.Concat(from.GetRoles(), to.GetRoles()), (*api.Role).GetSingle) {
		return stringList(nil), nil
	}
	if why := spec.LacksRole(p.rollout.To, role); why != "" && spec.FindRole(from, role) == nil {
		c.errorf("role", "%s", why)
	}
	op, err := p.recorded(c, &api.Op{Kind: api.OpHolders, Text: role})
	if err != nil {
		return nil, err
	}
	slots := make([]string, len(op.Slots))
	for i, id := range op.Slots {
		slots[i] = short(id)
	}
	return stringList(slots), nil
}
