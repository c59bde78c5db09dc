package builtins

import (
	"slices"
	"strings"
	"time"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
)

var roleFunc = &Func{
	Name: "role",
	Doc: "A role that a task has while a check passes, whether or not the task is ready, such as the primary of a " +
		"database.\n" +
		"The name ROLE.SERVICE and ports with this role lead to the tasks that have it, and reset connections when " +
		"it ends.\n" +
		"orch only observes roles: the program decides which task has one.\n" +
		"In a service's roles, a check on its own is short for role(CHECK).",
	Returns: "role",
	Params: []Param{
		{Name: "check", Kind: roleCheckKind, Position: true,
			Doc: `health.http(), health.tcp() or health.cmd(). Here its defaults are interval = "500ms" ("1s" for a ` +
				`command), timeout = "2s" and retries = 2, so that clients follow a change quickly.`},
		{Name: "single", Kind: boolKind, Default: "False",
			Doc: "Only one task should have the role. If several do, the one that got it last gets the traffic, and " +
				"`orch doctor` reports it."},
	},
	Example: `role(health.http("/primary", port = 8008), single = True)`,
	build: func(c *call) (starlark.Value, error) {
		r := &api.Role{Single: c.bool("single")}
		if check := get[*Value](c, "check"); check != nil {
			r.Check = roleCheck(check)
		}
		return c.newValue("role", r.Check.GetType(), r, nil), nil
	},
}

// roleCheckKind reads a check that can fail.
var roleCheckKind = Kind{Name: "health", Stub: "health_", read: func(v starlark.Value) (any, error) {
	x, err := kindOf("health").read(v)
	if err == nil && x.(*Value).name == api.HealthNone {
		return nil, hinted{" can't be health.none()", "use health.http(), health.tcp() or health.cmd()"}
	}
	return x, err
}}

// roleCheck returns a check with the defaults of roles for the arguments that it wasn't given.
func roleCheck(v *Value) *api.HealthCheck {
	h := proto.CloneOf(v.spec.(*api.HealthCheck))
	if !v.isPassed("interval") {
		h.Interval = durationpb.New(500 * time.Millisecond)
		if h.Type == api.HealthCmd {
			h.Interval = durationpb.New(time.Second)
		}
	}
	if !v.isPassed("timeout") {
		h.Timeout = durationpb.New(2 * time.Second)
	}
	if !v.isPassed("retries") {
		h.Retries = 2
	}
	return h
}

// rolesKind reads a dict of role() values and checks, as a map of *Value.
var rolesKind = Kind{
	Name: "dict of role or health", Stub: "dict[str, role_ | health_]",
	read: func(v starlark.Value) (any, error) {
		d, ok := v.(*starlark.Dict)
		if !ok {
			return nil, wrongHint("a dict", v, `write it as in {"primary": `+constructors["role"]+"}")
		}
		all := map[string]*Value{}
		for k, e := range d.Entries() {
			name, ok := k.(starlark.String)
			if !ok {
				return nil, wrong("a dict with strings as keys", k)
			}
			if err := spec.CheckRoleName(string(name)); err != nil {
				return nil, hinted{" has an invalid name " + name.String() + ": " + err.Error(), ""}
			}
			if x, ok := e.(*Value); !ok || x.kind != "role" {
				if _, err := roleCheckKind.read(e); err != nil {
					return nil, within("["+name.String()+"]", err)
				}
			}
			all[string(name)] = e.(*Value)
		}
		return all, nil
	},
	written: writeValues,
}

// roles returns the roles of a service, sorted by name.
func (c *call) roles() (all []*api.Role) {
	for name, v := range get[map[string]*Value](c, "roles") {
		if r, ok := v.spec.(*api.Role); ok {
			all = append(all, &api.Role{Name: name, Check: r.Check, Single: r.Single})
		} else {
			all = append(all, &api.Role{Name: name, Check: roleCheck(v)})
		}
	}
	slices.SortFunc(all, func(a, b *api.Role) int { return strings.Compare(a.Name, b.Name) })
	return all
}
