package builtins

import (
	"fmt"
	"regexp"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"
)

// paramLimits are the values that a param may have. For a list or dict, all but choices
// and keys are about its elements.
type paramLimits struct {
	choices  starlark.Sequence // nil: any value
	of       string            // type of the elements; "": any
	keys     *paramKeys        // of a dict; nil: any
	min, max starlark.Value    // nil: no limit
	pattern  *regexp.Regexp    // nil: any text
	source   string            // pattern as the playbook has it
}

// valueSource says where the value of a param comes from.
type valueSource int

const (
	fromDefault valueSource = iota // the playbook
	fromOutside                    // --set or a file of parameters
)

// limits reads the limits of a param of a type.
func (c *call) limits(typ string) paramLimits {
	l := paramLimits{choices: c.choices(), of: c.str("of"), keys: get[*paramKeys](c, "keys")}
	if l.of != "" && typ != "list" && typ != "dict" {
		c.errorf("of", "of is for a list or a dict; the type is %s", typ)
		l.of = ""
	}
	if l.keys != nil && typ != "dict" {
		c.errorf("keys", "keys are for a dict; the type is %s", typ)
		l.keys = nil
	}
	if l.keys != nil && l.keys.types != nil && l.of != "" {
		c.errorf("of", "keys already has the types: leave out one of the two")
	}
	if typ == "list" || typ == "dict" {
		typ = l.of
	}
	l.min, l.max = c.bound("min", typ), c.bound("max", typ)
	if l.min != nil && l.max != nil && compare(syntax.GT, l.min, l.max) {
		c.errorf("min", "min = %s is more than max = %s", l.min, l.max)
	}
	if !c.has("pattern") {
		return l
	}
	l.source = c.str("pattern")
	if typ != "string" {
		c.errorf("pattern", "pattern is for a string, or a list or dict with of = \"string\"")
		return l
	}
	// The pattern is first compiled on its own: the anchors would show up in its error, and make "a)(b" valid.
	_, err := regexp.Compile(l.source)
	if err == nil {
		l.pattern, err = regexp.Compile(`^(?:` + l.source + `)$`)
	}
	if err != nil {
		c.errorf("pattern", "pattern: %v", err)
	}
	return l
}

// bound returns min or max, or nil if there is no such limit.
func (c *call) bound(arg, typ string) starlark.Value {
	v := get[starlark.Value](c, arg)
	if v == nil {
		return nil
	}
	if typ != "int" && typ != "float" {
		c.errorf(arg, "%s is for an int or a float, or a list or dict with of = \"int\" or \"float\"", arg)
		return nil
	}
	return v
}

// check returns v, with its elements as the type of, or an error if it is beyond the
// limits. Text is converted only if it was set from outside.
func (l paramLimits) check(v starlark.Value, source valueSource) (starlark.Value, error) {
	if l.choices != nil && !isAmong(v, l.choices) {
		return v, fmt.Errorf("%s is not one of %s", v, l.choices)
	}
	if d, ok := v.(*starlark.Dict); ok {
		return l.dict(d, source)
	}
	if l.of == "" {
		return v, l.checkScalar(v)
	}
	var all []starlark.Value
	for e := range starlark.Elements(v.(starlark.Iterable)) {
		x, err := l.element(l.of, e, source)
		if e == starlark.None {
			err = fmt.Errorf("want %s, not None", article(l.of))
		}
		if err != nil {
			return v, fmt.Errorf("element %d: %w", len(all)+1, err)
		}
		all = append(all, x)
	}
	return starlark.NewList(all), nil
}

// element returns an element of a list or dict as a type, "" for any. None stays None.
func (l paramLimits) element(typ string, e starlark.Value, source valueSource) (starlark.Value, error) {
	if typ == "" || e == starlark.None {
		return e, nil
	}
	x, err := AsParam(typ, e)
	if err != nil {
		return x, err
	}
	// A default must be written in the declared type. Only floats are converted, so that 1 may stand for 1.0.
	if source == fromDefault && ParamType(e) != typ && typ != "float" {
		return x, fmt.Errorf("want %s, not %s", article(typ), show(e))
	}
	return x, l.checkScalar(x)
}

// checkScalar checks a value that isn't a list, or one element.
func (l paramLimits) checkScalar(v starlark.Value) error {
	switch {
	case l.min != nil && !compare(syntax.GE, v, l.min):
		return fmt.Errorf("%s is less than %s", v, l.min)
	case l.max != nil && !compare(syntax.LE, v, l.max):
		return fmt.Errorf("%s is more than %s", v, l.max)
	case l.pattern != nil:
		if s, ok := v.(starlark.String); !ok || !l.pattern.MatchString(string(s)) {
			return fmt.Errorf("%s does not match the pattern %s", v, l.source)
		}
	}
	return nil
}

// boundKind reads a number as it is, for exact comparisons.
var boundKind = Kind{Name: "number", Stub: "float", read: func(v starlark.Value) (any, error) {
	if has := ParamType(v); has != "int" && has != "float" {
		return nil, wrong("a number", v)
	}
	return v, nil
}}

func compare(op syntax.Token, x, y starlark.Value) bool {
	is, err := starlark.Compare(op, x, y)
	return err == nil && is
}

func isAmong(v starlark.Value, choices starlark.Sequence) bool {
	for x := range starlark.Elements(choices) {
		if same, err := starlark.Equal(x, v); err == nil && same {
			return true
		}
	}
	return false
}

// choices returns the allowed values, or nil if any value is allowed.
func (c *call) choices() starlark.Sequence {
	v := get[starlark.Value](c, "choices")
	if v == nil {
		return nil
	}
	all, ok := v.(starlark.Sequence)
	if typ := ParamType(v); typ != "list" || !ok || all.Len() == 0 {
		c.errorf("choices", "choices must be a list of the allowed values, not %s", v)
		return nil
	}
	return all
}
