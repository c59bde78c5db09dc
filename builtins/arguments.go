package builtins

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/internal/spelling"
)

// arguments are the arguments of the call that created a value. They are readable as
// the value's attributes, in a form that the same parameter takes.
type arguments struct {
	fn     *Func
	passed []givenArgument

	declared *Declaration // with Run.Explain
}

// givenArgument is an argument that a call has passed, as opposed to a default.
type givenArgument struct {
	param int // index in Func.Params
	value any // as the parameter's Kind has read it
}

// arguments returns a copy of the given arguments, which are in buffers of the run. With
// 10,000 services this takes a third of the memory of whole tables.
func (c *call) arguments() arguments {
	n := 0
	for _, g := range c.given {
		if g {
			n++
		}
	}
	all := make([]givenArgument, 0, n)
	for i, g := range c.given {
		if g {
			all = append(all, givenArgument{i, c.values[i]})
		}
	}
	return arguments{c.fn, all, c.declared}
}

// beginWith returns a call of with_: one with these arguments, of which kwargs replace some.
func (a arguments) beginWith(t *starlark.Thread, args starlark.Tuple, kwargs []starlark.Tuple) *call {
	c := a.fn.begin(t)
	for _, k := range a.passed {
		c.values[k.param], c.given[k.param] = k.value, true
	}
	if c.declared != nil {
		c.declared.Given = maps.Clone(a.declared.Given)
	}
	if len(args) > 0 {
		c.problem(Problem{Index: 1, Message: "with_ takes only NAME = VALUE"})
	}
	c.unpack(nil, kwargs)
	return c
}

// values returns the values given for a list parameter.
func (a arguments) values(name string) []*Value { return listAs[*Value](passedAs[any](a, name)) }

// attribute returns an argument, or else its default. It returns nil if there is no such
// parameter, or if its value can't be read.
func (a arguments) attribute(name string) starlark.Value {
	i, ok := a.fn.index[name]
	if !ok || !a.fn.Params[i].isReadable() {
		return nil
	}
	for _, k := range a.passed {
		if k.param == i {
			return a.fn.Params[i].written(k.value)
		}
	}
	return a.fn.Params[i].written(a.fn.Params[i].value)
}

// isReadable reports whether a value shows this argument as an attribute. An argument of anyKind is not
// copied, so the playbook could change it after the call, and the attribute would show something that was never used.
func (p *Param) isReadable() bool { return p.Kind.Name != anyKind.Name }

// written returns a value of p as a playbook would write it; lists and dicts are frozen.
func (p *Param) written(x any) starlark.Value {
	if x != nil {
		return p.Kind.write(x)
	}
	var empty starlark.Value = starlark.None
	switch {
	case p.Default == "[]":
		empty = starlark.NewList(nil)
	case p.Default == "{}":
		empty = starlark.NewDict(0)
	case p.Default == "" && p.Kind.Stub == "str": // it is missing, which was reported
		return starlark.String("")
	}
	return Frozen(empty)
}

// write returns a value as Starlark has it. It is the reverse of read, apart from the
// form: "1Gi" for "1024Mi", "1m" for "60s".
func (k Kind) write(x any) starlark.Value {
	if k.written != nil {
		return k.written(x)
	}
	switch x := x.(type) {
	case starlark.Value:
		return x
	case string:
		return starlark.String(x)
	case bool:
		return starlark.Bool(x)
	case int:
		return starlark.MakeInt(x)
	case float64:
		return starlark.Float(x)
	case *durationpb.Duration:
		return starlark.String(DurationText(x))
	}
	panic(fmt.Sprintf("builtins: %s has no form for a %T", k.Name, x))
}

// writeNumber returns a number that was read as text as an int, and other texts as they
// are: 2, "25%", "all".
func writeNumber(x any) starlark.Value {
	if n, err := strconv.Atoi(x.(string)); err == nil {
		return starlark.MakeInt(n)
	}
	return starlark.String(x.(string))
}

// writeSize returns a number of bytes with the largest unit that divides it.
func writeSize(x any) starlark.Value {
	n := x.(int64)
	for _, u := range slices.Backward(sizeUnits) {
		if unit := int64(u.bytes); n >= unit && n%unit == 0 {
			return starlark.String(strconv.FormatInt(n/unit, 10) + u.suffix)
		}
	}
	return starlark.MakeInt64(n)
}

// writeCPUs returns thousandths of a CPU as a number of CPUs.
func writeCPUs(x any) starlark.Value {
	n := x.(int64)
	if n%1000 == 0 {
		return starlark.MakeInt64(n / 1000)
	}
	return starlark.Float(float64(n) / 1000)
}

func writeLog(x any) starlark.Value {
	log := x.(*api.LogPolicy)
	d := starlark.NewDict(2)
	d.SetKey(starlark.String("driver"), starlark.String(log.Driver))
	if len(log.Options) > 0 {
		d.SetKey(starlark.String("options"), dict(scalarKind).write(log.Options))
	}
	return Frozen(d)
}

// noAttribute returns the error for an unknown attribute of a value. Names that Docker
// and Compose have for an argument get the same advice as in a call.
func noAttribute(of, name string, f *Func, names []string) error {
	text := fmt.Sprintf("%s has no .%s field or method", of, name)
	if near := spelling.Nearest(name, names); near != "" {
		return fmt.Errorf("%s (did you mean .%s?)", text, near)
	}
	if f != nil && f.Elsewhere[name] != "" {
		return fmt.Errorf("%s: %s", text, f.Elsewhere[name])
	}
	if len(names) > maxListed {
		return fmt.Errorf("%s: `orch doc %s` lists them", text, of)
	}
	if len(names) == 0 {
		return errors.New(text)
	}
	return errors.New(text + ", but " + strings.Join(names, ", "))
}

// maxListed is how many names an error lists; not a user's limit.
const maxListed = 15

// writeValues returns a dict of values by name.
func writeValues(x any) starlark.Value {
	return Frozen(DictOf(x.(map[string]*Value), func(v *Value) starlark.Value { return v }))
}

// isPassed reports whether the call has given an argument, rather than leaving it to the default.
func (a arguments) isPassed(name string) bool { return passedAs[any](a, name) != nil }

// passedAs returns an argument, or the zero value if the call has not given it or it is not a T.
func passedAs[T any](a arguments, name string) T {
	var value T
	i, exists := a.fn.index[name]
	for _, arg := range a.passed {
		if exists && arg.param == i {
			value, _ = arg.value.(T)
			break
		}
	}
	return value
}
