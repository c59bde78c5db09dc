package builtins

import (
	"slices"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"
)

// Declaration is the call that created a value, as Run.Explain records it.
type Declaration struct {
	Func  *Func
	Given map[string]Given        // the arguments by parameter, without those that are None
	Rest  []starlark.Tuple        // further keywords
	Pos   syntax.Position         // of the call's opening parenthesis
	Stack starlark.CallStack      // the calls that led there, the outermost first
	of    map[string]*Declaration // of a stack: those of its objects
}

// Given is an argument. For a copy by with_, the call is that which gave it.
type Given struct {
	Value starlark.Value
	Index int                // from 1, if it was given by position; else 0
	Stack starlark.CallStack // the calls that led there, the outermost first
}

// declare starts the record of a call, if the run keeps them.
func (c *call) declare() {
	if c.run.Explain {
		c.declared = &Declaration{
			Func: c.fn, Given: map[string]Given{}, Pos: c.at, Stack: c.thread.CallStack(),
		}
	}
}

// recordArgument records an argument.
func (c *call) recordArgument(p *Param, v starlark.Value, position int) {
	d := c.declared
	if d == nil {
		return
	}
	if v == starlark.None { // with_ restores the default
		delete(d.Given, p.Name)
		return
	}
	d.Given[p.Name] = Given{v, position, d.Stack}
}

// DeclarationOf returns the call that created a value, or nil if it isn't known.
func DeclarationOf(v starlark.Value) *Declaration {
	switch v := v.(type) {
	case *Service:
		return v.declared
	case *Value:
		return v.declared
	}
	return nil
}

// Objects returns the declarations of the objects in a stack, whose own declaration d
// is: of services and jobs by name, of others as "volume.data".
func (d *Declaration) Objects() map[string]*Declaration { return d.of }

// recordObjects records what a stack consists of.
func (b *stackBuilder) recordObjects() {
	d := b.declared
	if d == nil {
		return
	}
	d.of = map[string]*Declaration{}
	for _, v := range b.from {
		if v.declared != nil {
			d.of[v.kind+"."+v.name] = v.declared
		}
	}
	for name, s := range b.services {
		d.of[name] = s.declared
	}
}

// Defaults returns the names of the parameters that were not given, in their order.
func (d *Declaration) Defaults() []string {
	var names []string
	for _, p := range d.Func.Params {
		if _, ok := d.Given[p.Name]; !ok {
			names = append(names, p.Name)
		}
	}
	return names
}

// Param returns a parameter of the function, or nil.
func (f *Func) Param(name string) *Param {
	if i := slices.IndexFunc(f.Params, func(p Param) bool { return p.Name == name }); i >= 0 {
		return &f.Params[i]
	}
	return nil
}
