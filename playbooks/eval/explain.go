package eval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/engine/api"
)

// Explanation is where a value of a stack came from.
type Explanation struct {
	Name    string `json:"name"`              // "web.replicas"
	Value   string `json:"value"`             // as Starlark
	Default bool   `json:"default,omitempty"` // nothing set it
	Doc     string `json:"doc,omitempty"`     // of the parameter, if Default
	Pos     string `json:"pos,omitempty"`     // file:line:col of the argument, or of the call that declares an object
	Source  string `json:"source,omitempty"`  // that line

	Calls    []Frame        `json:"calls,omitempty"`    // that led there, outermost first, if there was more than one
	Params   []ParamSource  `json:"params,omitempty"`   // that the value may depend on
	Parts    []*Explanation `json:"parts,omitempty"`    // of an object: its arguments
	Defaults []string       `json:"defaults,omitempty"` // of an object: the parameters that were not given
}

// ParamSource is where a param got its value.
type ParamSource struct {
	Name  string `json:"name"`
	Value string `json:"value"` // as Starlark
	// From is FILE:LINE or FILE, "--set", or "its default".
	From string `json:"from"`
	Pos  string `json:"pos"` // of the call of param()
}

// Explain evaluates a playbook and returns where a value of its stack came from. name
// is a service or job, another object such as "volume.data", or "stack"; after a dot
// follow parameters of the builtin that declares it, and keys of dicts:
// "web.env.PORT". Errors are those of Eval; unknown names are plain errors.
func Explain(ctx context.Context, o Options, name string) (*Explanation, error) {
	var e *evaluation
	o.explain = func(done *evaluation) { e = done }
	if _, err := Eval(ctx, o); err != nil {
		return nil, err
	}
	x := &explainer{evaluation: e, flow: &flow{evaluation: e, files: map[string]*resolvedFile{}}}
	return x.explain(name)
}

// explainer explains the values of an evaluation.
type explainer struct {
	*evaluation
	flow *flow
}

// stackName is the name of the stack itself in Explain.
const stackName = "stack"

func (x *explainer) explain(name string) (*Explanation, error) {
	object, rest := x.object(name)
	d := x.run.Stack.Objects()[object]
	if object == stackName {
		d = x.run.Stack
	}
	if d == nil {
		if name == implicitNetwork && x.hasImplicitNetwork() {
			return &Explanation{
				Name: name, Value: `network("default")`, Default: true,
				Doc: "Services without networks are on this one.",
			}, nil
		}
		known := append(slices.Sorted(maps.Keys(x.run.Stack.Objects())), stackName)
		if builtins.Suggest(name, known) != "" { // such as vol.data
			object = name
		}
		return nil, unknownName(fmt.Sprintf("the stack has no %q", object), object, known)
	}
	if rest == "" {
		return x.declaration(name, d), nil
	}
	return x.argument(object, d, strings.Split(rest, "."))
}

// implicitNetwork is the name of the network that a stack has without declaring it.
const implicitNetwork = "network.default"

func (x *explainer) hasImplicitNetwork() bool {
	return slices.ContainsFunc(x.run.Spec.Networks, func(n *api.NetworkSpec) bool { return n.Name == "default" })
}

// object splits a name into that of an object and what follows it.
func (x *explainer) object(name string) (object, rest string) {
	object, rest, _ = strings.Cut(name, ".")
	if x.run.Stack.Objects()[object] == nil && object != stackName {
		part, after, _ := strings.Cut(rest, ".")
		if joined := object + "." + part; x.run.Stack.Objects()[joined] != nil || builtins.Lookup(object) != nil {
			return joined, after
		}
	}
	return object, rest
}

// unknownName returns an error that suggests a known name, or lists them all.
func unknownName(problem, name string, known []string) error {
	if hint := builtins.Suggest(name, known); hint != "" {
		return errors.New(problem + "; " + hint)
	}
	return errors.New(problem + "; it has " + strings.Join(known, ", "))
}

// declaration explains an object as a whole.
func (x *explainer) declaration(name string, d *builtins.Declaration) *Explanation {
	out := &Explanation{Name: name, Value: d.Func.Name + "(...)", Defaults: d.Defaults()}
	out.Calls = trace(callers(d.Stack))
	x.locate(out, (&locator{text: x.read}).place(builtins.Problem{Pos: d.Pos}))
	for _, p := range d.Func.Params {
		if given, ok := d.Given[p.Name]; ok {
			out.Parts = append(out.Parts, x.given(name+"."+p.Name, p.Name, given, nil))
		}
	}
	return out
}

// argument explains an argument of a call, or a part of it.
func (x *explainer) argument(name string, d *builtins.Declaration, path []string) (*Explanation, error) {
	p := d.Func.Param(path[0])
	if p == nil {
		return nil, unknownName(fmt.Sprintf("%s has no %q", name, path[0]), path[0], d.Func.ParamNames())
	}
	name += "." + path[0]
	given, ok := d.Given[path[0]]
	switch {
	case !ok && len(path) == 1:
		return &Explanation{Name: name, Value: p.Default, Default: true, Doc: p.Doc}, nil
	case !ok:
		return nil, fmt.Errorf("%s is not set, so it has no %q", name, path[1])
	case len(path) == 1:
		return x.given(name, p.Name, given, nil), nil
	}
	if of := builtins.DeclarationOf(given.Value); of != nil {
		return x.argument(name, of, path[1:])
	}
	key := strings.Join(path[1:], ".") // the key of a dict may contain dots
	dict, ok := given.Value.(*starlark.Dict)
	if !ok {
		return nil, fmt.Errorf("%s is %s, which has no %q", name, builtins.Text(given.Value), key)
	}
	value, found, err := dict.Get(starlark.String(key))
	if err != nil || !found {
		var keys []string
		for _, k := range dict.Keys() {
			s, _ := starlark.AsString(k)
			keys = append(keys, s)
		}
		return nil, unknownName(fmt.Sprintf("%s has no %q", name, key), key, keys)
	}
	given.Value = value
	return x.given(name+"."+key, p.Name, given, &key), nil
}

// given explains an argument, or the entry of a dict with a key.
func (x *explainer) given(name, param string, g builtins.Given, key *string) *Explanation {
	from := x.flow.argument(callers(g.Stack), param, g.Index, key)
	out := &Explanation{Name: name, Value: builtins.Text(g.Value), Calls: trace(from.stack)}
	x.locate(out, from.at)
	x.flow.found, x.flow.seen = nil, nil
	x.flow.follow(from.expr, from.stack)
	for _, found := range x.flow.found {
		p := x.param(found.name)
		p.Pos = found.pos.String()
		out.Params = append(out.Params, p)
	}
	return out
}

// param returns where a param got its value.
func (x *explainer) param(name string) ParamSource {
	p := ParamSource{Name: name, From: "its default"}
	if v := x.run.Used[name]; v != nil {
		p.Value = v.String()
	}
	if v, given := x.run.Params[name]; given && v != starlark.None {
		p.From = cmp.Or(x.run.ParamPlaces[name], "--set")
	}
	return p
}

func (x *explainer) locate(out *Explanation, at syntax.Position) {
	d := []Diagnostic{{File: at.Filename(), Line: int(at.Line), Col: int(at.Col)}}
	d = finish(x.read, d)
	out.Pos, out.Source = d[0].Pos(), strings.TrimSpace(d[0].Source)
}

// callers returns the frames of the playbook's own code.
func callers(stack starlark.CallStack) starlark.CallStack {
	stack = slices.Clone(stack)
	return slices.DeleteFunc(stack, func(f starlark.CallFrame) bool { return f.Pos.Line == 0 })
}
