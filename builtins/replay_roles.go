package builtins

import (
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
			Doc: "A role of the old or the new version. None means the slots to replace last, in that order: " +
				"those with a role that no other task has, and then those with a role that has single = True."},
	},
	Example: `primaries = r.holders("primary")
r.replace([slot for slot in r.slots() if slot not in primaries])`,
}

// holders journals no op for a service without roles, so older engines never meet one.
func (p *Replay) holders(c *call) (starlark.Value, error) {
	role := c.str("role")
	from := p.rollout.From.GetTask()
	to := p.rollout.To.GetTask()
	if role == "" && len(from.GetRoles())+len(to.GetRoles()) == 0 {
		return StringList(nil), nil
	}
	if why := spec.LacksRole(p.rollout.To, role); why != "" && spec.FindRole(from, role) == nil {
		c.errorf("role", "%s", why)
	}
	op, err := p.recorded(c, &api.Op{Kind: api.OpHolders, Text: role})
	if err != nil {
		return nil, err
	}
	return slotList(op.Slots), nil
}
