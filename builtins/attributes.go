package builtins

import (
	"cmp"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

// Attributes returns the names that may follow a dot, sorted: after a module such as
// "health", after "r", or after a value of a type that a Func returns, such as
// "service". It returns nil for other types.
func Attributes(of string) []string {
	switch of {
	case "result":
		return emptyResult().(starlark.HasAttrs).AttrNames()
	case "r.new", "r.old":
		return versionStruct(&api.ServiceSpec{}, "").(starlark.HasAttrs).AttrNames()
	case "str":
		return starlark.String("").AttrNames()
	case "dict":
		return starlark.NewDict(0).AttrNames()
	}
	if strings.HasPrefix(of, "list") {
		return starlark.NewList(nil).AttrNames()
	}
	// health and probe are modules, and also the types that their functions return.
	if m, ok := Predeclared()[of].(module); ok {
		return m.AttrNames()
	}
	var names []string
	for _, f := range Funcs {
		if name, ok := strings.CutPrefix(f.Name, of+"."); ok {
			names = append(names, name)
		}
	}
	for _, p := range argumentsOf(of) {
		names = append(names, p.Name)
	}
	for _, f := range ownMethods[of] {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	return names
}

// ownMethods has the attributes that are no arguments, by the type of the value.
var ownMethods = map[string][]*Func{
	"service": serviceMethods, "job": serviceMethods, "external": externalMethods, "build": {withDoc},
	"route": {{Name: "url", Returns: "str", attribute: true,
		Doc: `The route's URL, such as "https://shop.example.com/".`}},
	"secret": {
		{Name: "value", Returns: "str", attribute: true,
			Doc: "Placeholder for the secret's value, for use in env, commands and the content of configs."},
		{Name: "url_value", Returns: "str", attribute: true,
			Doc: "Placeholder for the secret's value, percent-encoded for a URL, for use in env, commands and the " +
				"content of configs."},
	},
}

var serviceMethods = []*Func{hostAttribute, urlFunc, withDoc}

// argumentsOf returns the arguments that values of a type have as attributes: those of
// all functions that create such values. It returns nil for other types.
func argumentsOf(of string) []*Param {
	if constructors[of] == "" {
		return nil
	}
	var all []*Param
	for _, f := range Funcs {
		if f.Returns != of {
			continue
		}
		for i := range f.Params {
			p := &f.Params[i]
			same := func(o *Param) bool { return o.Name == p.Name }
			if (p.isReadable() || computed[of+"."+p.Name]) && !slices.ContainsFunc(all, same) {
				all = append(all, p)
			}
		}
	}
	return all
}

// computed has the attributes that can be read although isReadable refuses their arguments. Their constructors put a
// frozen copy into Value.attrs, which later changes to the playbook's dict can't reach.
var computed = map[string]bool{"rollout.params": true, "autoscale.params": true}

// Attribute returns the table of an attribute that Attributes returns, or nil if it has
// none.
func Attribute(of, name string) *Func {
	if name == "with_" && slices.Contains(ownMethods[of], withDoc) {
		return withFunc(Lookup(of))
	}
	for _, f := range ownMethods[of] {
		if f.Name == name {
			return f
		}
	}
	for _, p := range argumentsOf(of) {
		if p.Name == name {
			return &Func{Name: name, Returns: p.Kind.valueType(), attribute: true, Doc: p.Doc}
		}
	}
	return Lookup(of + "." + name)
}

// valueType returns the type of k's values as Attributes takes it.
func (k Kind) valueType() string {
	first, _, _ := strings.Cut(k.Stub, " | ")
	switch {
	case strings.HasPrefix(first, "list["):
		return k.Name
	case strings.HasPrefix(first, "dict["):
		return "dict"
	case first == "Any":
		return "value"
	}
	return strings.TrimSuffix(first, "_")
}

// withFunc returns the table of with_, which takes the parameters of f by name.
func withFunc(f *Func) *Func {
	with := &Func{
		Name: withDoc.Name, Doc: withDoc.Doc, Example: withDoc.Example, Returns: f.Returns,
		Params: slices.Clone(f.Params),
	}
	for i := range with.Params {
		with.Params[i].Position = false
		with.Params[i].Default = cmp.Or(with.Params[i].Default, "None")
	}
	return with
}

// Lookup returns the table of a builtin such as "health.http", or nil.
func Lookup(name string) *Func {
	if i := slices.IndexFunc(Funcs, func(f *Func) bool { return f.Name == name }); i >= 0 {
		return Funcs[i]
	}
	return nil
}

// IsFunction reports whether f can be called, which r.new and task.slot can't.
func (f *Func) IsFunction() bool { return !f.attribute }
