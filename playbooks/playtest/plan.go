package playtest

import (
	"fmt"
	"path/filepath"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/builtins"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/eval"
)

var planMethod = &method{
	name: "t.plan", returns: "plan",
	params: []param{
		{name: "path", doc: "Path of the playbook, as for load().", position: true},
		{name: "params", text: "{}", doc: "Its parameters, by name.", position: true},
	},
	doc: `Evaluates a playbook, without a cluster.
The plan has the fields of the stack, .service(NAME) and .services with the fields of service(),
.changes (as for a first release) and .warnings.`,
	example: `t.eq(t.plan("web.star", params = {"port": 9000}).service("web").replicas, 3)`,
	do:      (*tester).plan,
}

func (t *tester) plan(c *call) (starlark.Value, error) {
	r, err := t.eval(c, "params")
	if err != nil {
		return nil, err
	}
	return t.planValue(r)
}

// eval evaluates the playbook at the call's path with the params in one of
// its arguments.
func (t *tester) eval(c *call, params string) (*eval.Result, error) {
	path, err := c.text("path")
	if err != nil {
		return nil, err
	}
	named, err := c.named(params)
	if err != nil {
		return nil, err
	}
	return t.evalAt(c, path, named)
}

// evalAt evaluates the playbook at a path, as for load().
func (t *tester) evalAt(c *call, path string, named map[string]starlark.Value) (*eval.Result, error) {
	file, err := t.module.Path(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %q: %w", c.method.name, path, err)
	}
	given := map[string]any{}
	for name, v := range named {
		given[name] = v
	}
	r, err := eval.Eval(t.ctx, eval.Options{Path: file, Program: t.o.Program, Params: given})
	t.read[file] = true
	if r != nil {
		root := strings.TrimSuffix(file, filepath.FromSlash(r.Bundle.Root))
		for _, f := range r.Bundle.Files {
			if path := eval.PathOf(root, f.Path); path != "" {
				t.read[path] = true
			}
		}
		if err == nil && t.o.Cover != nil {
			t.o.Cover.Locate(filepath.ToSlash(root), r.Bundle)
		}
	}
	return r, err
}

func (t *tester) planValue(r *eval.Result) (starlark.Value, error) {
	services := starlark.StringDict{}
	list := builtins.ListOf(r.Spec.Services, func(s *api.ServiceSpec) starlark.Value {
		services[s.Name] = builtins.ServiceStruct(s)
		return services[s.Name]
	})
	all := builtins.ListOf(spec.Changes(nil, r.Spec), func(c *api.Change) starlark.Value {
		return builtins.MessageStruct(c.ProtoReflect())
	})
	warnings := builtins.ListOf(r.Warnings, func(w eval.Diagnostic) starlark.Value {
		return starlark.String(w.Message)
	})
	stack := builtins.MessageStruct(r.Spec.ProtoReflect())
	members := starlark.StringDict{}
	stack.ToStringDict(members)
	members["services"] = list
	members["changes"] = all
	members["warnings"] = warnings
	members["service"] = starlark.NewBuiltin("service", func(
		_ *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
	) (starlark.Value, error) {
		name := ""
		if err := starlark.UnpackPositionalArgs("service", args, kwargs, 1, &name); err != nil {
			return nil, err
		}
		if s, ok := services[name]; ok {
			return s, nil
		}
		return nil, hinted(fmt.Errorf("the plan has no service %q", name), name, spec.Names(r.Spec.Services))
	})
	return builtins.Frozen(starlarkstruct.FromStringDict(starlark.String("plan"), members)), nil
}
