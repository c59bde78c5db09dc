package builtins

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"go.starlark.net/starlark"

	"orch/internal/lazyregexp"
)

// ParamTypes are the types that a param can have.
var ParamTypes = []string{"string", "int", "float", "bool", "list", "dict"}

var paramFunc = &Func{
	Name: "param",
	Doc: "Declares a playbook parameter, which you set with --set NAME=VALUE, --params FILE or --env NAME.\n" +
		"Only the root playbook may call it, and the name must be a literal, so that `orch params` can list all " +
		"parameters. A parameter without a default is required; use default = None to make it optional.",
	Returns: "the value",
	Params: []Param{
		{Name: "name", Kind: textKind, Position: true, Doc: "Name to use with --set, as a string literal."},
		{Name: "default", Kind: anyKind, Default: "None",
			Doc: "Value to use if the parameter isn't set. It also determines the type. A list or dict is copied, so " +
				"the playbook may modify the result."},
		{Name: "type", Kind: choice(ParamTypes...), Default: "None",
			Doc: "Type of the value; None means the default's type, or else string. Set a list or dict as JSON; a " +
				"list can also be written as a,b,c."},
		{Name: "choices", Kind: anyKind, Default: "None", Doc: "List of allowed values."},
		{Name: "min", Kind: boundKind, Default: "None",
			Doc: "Smallest allowed number. Also applies to the numbers in a list or dict."},
		{Name: "max", Kind: boundKind, Default: "None",
			Doc: "Largest allowed number. Also applies to the numbers in a list or dict."},
		{Name: "pattern", Kind: textKind, Default: "None",
			Doc: "Regular expression (RE2) that the whole string must match. Also applies to the strings in a list " +
				"or dict."},
		{Name: "of", Kind: choice("string", "int", "float", "bool"), Default: "None",
			Doc: "Type of a list's elements, or of a dict's values: with \"int\", --set ports=80,443 sets numbers."},
		{Name: "keys", Kind: keysKind, Default: "None",
			Doc: `Keys that a dict may have, as ["cpus", "memory"] or, with the types of their values, as {"cpus": ` +
				`"float", "memory": "string"}. All keys are optional.`},
		{Name: "doc", Kind: textKind, Default: "None", Doc: "Description, shown by `orch params`."},
	},
	Example: `replicas = param("replicas", default = 3, min = 1, max = 9, doc = "Number of web servers")`,
}

// paramBuiltin differs from other builtins in that `default = None` is not the
// same as no default. It returns a copy: the release records the value as it was set, and if the
// playbook's changes reached that record, an engine would make them a second time.
func paramBuiltin() *starlark.Builtin {
	f := paramFunc.init()
	return starlark.NewBuiltin(f.Name, func(
		t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
	) (starlark.Value, error) {
		c := f.begin(t)
		c.unpack(args, kwargs)
		isDefault := func(kw starlark.Tuple) bool { return kw[0] == starlark.String("default") }
		optional := slices.ContainsFunc(kwargs, isDefault)
		c.checkRequired()
		return c.finish(copyValue(c.param(optional)), nil)
	})
}

// param declares a parameter and returns its value. After an error, it returns a value with which the playbook can
// continue. optional says whether the call has a default, which may be None.
func (c *call) param(optional bool) starlark.Value {
	name := c.str("name")
	def := cmp.Or[starlark.Value](get[starlark.Value](c, "default"), starlark.None)
	typ := cmp.Or(c.str("type"), ParamType(def))
	if file := c.at.Filename(); file != c.run.Root && !c.run.Composed[file] {
		c.errorf("", "param() works only in the root playbook (%s); take %q as an argument of a function here",
			c.run.Root, name)
		return def
	}
	if typ == "" {
		c.errorf("default", "default is a %s; a param is a string, int, float, bool, list or dict", def.Type())
		return def
	}
	if c.has("name") && !paramName.MatchString(name) {
		c.errorf("name", "name %q: use letters, digits, '_', '.' and '-', starting with a letter or '_', "+
			"for --set NAME=VALUE", name)
	}
	if _, twice := c.run.Used[name]; twice {
		c.errorf("name", "param %q is declared twice; keep its value in a variable", name)
		return def
	}
	if c.run.Used == nil {
		c.run.Used = map[string]starlark.Value{}
	}
	limits := c.limits(typ)
	if def != starlark.None {
		def = c.defaultAs(typ, def, limits)
	}
	c.run.Used[name] = copyValue(def)
	if c.bad {
		return def
	}
	value, given := c.run.Params[name]
	given = given && value != starlark.None // null means the default, as None does
	switch {
	case !given && !optional:
		c.errorf("", "%q has no default, so it must be set: --set %s=...", name, name)
		return Zero(typ)
	case !given:
		return def
	}
	v, err := AsParam(typ, value)
	if err == nil {
		v, err = limits.check(v, fromOutside)
	}
	if err != nil {
		for _, err := range eachError(err) {
			c.errorf("", "%s: %v", c.run.setBy(name), err)
		}
		return def
	}
	c.run.Used[name] = v
	return v
}

// copyValue returns v with new lists and dicts at every depth. A list that contains itself overflows
// the stack of the child process that evaluates the playbook, which package eval reports as too deep a nesting.
func copyValue(v starlark.Value) starlark.Value {
	switch v := v.(type) {
	case *starlark.List:
		return starlark.NewList(copyElements(v))
	case starlark.Tuple:
		return starlark.Tuple(copyElements(v))
	case *starlark.Dict:
		d := starlark.NewDict(v.Len())
		for key, x := range v.Entries() {
			_ = d.SetKey(key, copyValue(x)) // it is a key already, and d isn't frozen
		}
		return d
	}
	return v
}

func copyElements(v starlark.Indexable) []starlark.Value {
	all := make([]starlark.Value, v.Len())
	for i := range all {
		all[i] = copyValue(v.Index(i))
	}
	return all
}

// paramName matches the names that --set can take.
var paramName = lazyregexp.New(`^[\pL_][\pL\pN_.-]*$`)

// defaultAs checks the default like a value that is set, except that text is not
// converted to other types.
func (c *call) defaultAs(typ string, def starlark.Value, limits paramLimits) starlark.Value {
	v := def
	if has := ParamType(def); has != typ {
		if typ != "float" || has != "int" {
			c.errorf("default", "default must be %s, as in type, not %s", article(typ), show(def))
			return def
		}
		f, _ := starlark.AsFloat(def)
		v = starlark.Float(f)
	}
	if c.bad {
		return v
	}
	v, err := limits.check(v, fromDefault)
	for _, err := range eachError(err) {
		c.errorf("default", "default %v", err)
	}
	return v
}

// ParamType returns the param type of a value: "string" for None, and "" for a
// value that a param can't have.
func ParamType(v starlark.Value) string {
	switch v.(type) {
	case starlark.NoneType, starlark.String:
		return "string"
	case starlark.Int:
		return "int"
	case starlark.Float:
		return "float"
	case starlark.Bool:
		return "bool"
	case *starlark.List, starlark.Tuple:
		return "list"
	case *starlark.Dict:
		return "dict"
	}
	return ""
}

// Zero returns a value of a param type, to continue with after an error.
func Zero(typ string) starlark.Value {
	switch typ {
	case "int":
		return starlark.MakeInt(0)
	case "float":
		return starlark.Float(0)
	case "bool":
		return starlark.False
	case "list":
		return starlark.NewList(nil)
	case "dict":
		return starlark.NewDict(0)
	}
	return starlark.String("")
}

// AsParam converts a value that was set from outside to the type; text is parsed
// as the type's literal.
func AsParam(typ string, v starlark.Value) (starlark.Value, error) {
	s, text := v.(starlark.String)
	switch {
	case v == starlark.None, typ == ParamType(v):
		return v, nil
	case typ == "float" && !text:
		if f, ok := starlark.AsFloat(v); ok {
			return starlark.Float(f), nil
		}
	case typ == "string" && !text:
		switch v.(type) {
		case starlark.Int, starlark.Float, starlark.Bool:
			return starlark.String(v.String()), nil
		}
	case text:
		return parseParam(typ, strings.TrimSpace(string(s)))
	}
	return nil, fmt.Errorf("want %s, not %s", article(typ), show(v))
}

func parseParam(typ, s string) (starlark.Value, error) {
	switch typ {
	case "int":
		if n, err := strconv.ParseInt(s, 0, 64); err == nil {
			return starlark.MakeInt64(n), nil
		}
	case "float":
		if f, err := strconv.ParseFloat(s, 64); err == nil && !math.IsNaN(f) && !math.IsInf(f, 0) { // JSON has neither
			return starlark.Float(f), nil
		}
	case "bool":
		switch strings.ToLower(s) {
		case "true", "yes", "on", "1":
			return starlark.True, nil
		case "false", "no", "off", "0":
			return starlark.False, nil
		}
	case "list", "dict":
		if v, err := FromJSON([]byte(s)); err == nil && ParamType(v) == typ {
			return v, nil
		}
		if typ == "list" && !strings.HasPrefix(s, "[") {
			var all []starlark.Value
			for _, e := range strings.Split(s, ",") {
				e = strings.TrimSpace(e)
				if e != "" {
					all = append(all, starlark.String(e))
				}
			}
			return starlark.NewList(all), nil
		}
	}
	return nil, fmt.Errorf("want %s, not %q", article(typ), s)
}

func article(typ string) string {
	if typ == "int" {
		return "an int"
	}
	return "a " + typ
}
