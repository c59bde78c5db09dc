package builtins

import (
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"
)

// MaxParams is the limit for a strategy's params as JSON, in bytes.
const MaxParams = 64 << 10

// maxEventText is the limit for the text of r.event, in bytes.
const maxEventText = 4096

// role distinguishes the two uses of a function that engines call by its name, a rollout's strategy and a scaling
// policy, and has the words for their errors. It is unrelated to role(), which is about tasks.
type role struct {
	param string // that takes the function
	first string // name of the function's first parameter
	when  string // engines call it
}

var (
	strategyRole = role{"strategy", "r", "during the rollout"}
	policyRole   = role{"policy", "s", "while the service runs"}
	strategyKind = strategyRole.kind()
)

// wrapHint returns the advice for params that JSON can't represent, such as a probe.
func (r role) wrapHint() string {
	const hint = "create it in a function of your own, def NAME(%s): return %s(%[1]s, ...), and use that as %[3]s"
	return fmt.Sprintf(hint, r.first, strings.ToUpper(r.param), r.param)
}

// kind reads a function that an engine can find again as FILE:FUNCTION, long after this evaluation. That holds for a
// def in the first column: it is a statement of the module itself, whose names can't be assigned twice. Such a function
// may have free variables, but only names that the module loads, which the engine gets too.
func (r role) kind() Kind { return Kind{Name: "function", Stub: "Any", read: r.read} }

func (r role) read(v starlark.Value) (any, error) {
	const want = "a function that a module defines"
	if _, ok := v.(starlark.String); ok {
		return nil, wrongHint(want, v, "write the name of the function without quotes")
	}
	f, ok := v.(*starlark.Function)
	if !ok {
		return nil, wrong(want, v)
	}
	switch pos := f.Position(); {
	case f.Name() == "lambda":
		return nil, hinted{": a lambda has no name, by which engines could find it " + r.when,
			"write def NAME(" + r.first + "): ... at the top level of a module"}
	case pos.Col > 1 && f.NumFreeVars() > 0:
		name, _ := f.FreeVar(0)
		text := ": %s uses %s of the function around it, which engines don't have %s"
		return nil, hinted{fmt.Sprintf(text, f.Name(), name.Name, r.when),
			"define it at the top level of a module, and pass the rest in params"}
	case pos.Col > 1:
		return nil, hinted{fmt.Sprintf(": %s is not defined at the top level of a module (%s)", f.Name(), pos),
			"define it there"}
	case len(positionals(f)) == 0 && !f.HasVarargs():
		return nil, hinted{fmt.Sprintf(": %s takes no argument by position", f.Name()),
			"its first parameter must be " + r.first}
	}
	return f, nil
}

// keywords returns the parameters of f that can be given by name.
func keywords(f *starlark.Function) []string {
	n := f.NumParams()
	if f.HasVarargs() {
		n--
	}
	if f.HasKwargs() {
		n--
	}
	names := make([]string, n)
	for i := range names {
		names[i], _ = f.Param(i)
	}
	return names
}

// positionals returns the parameters of f that can be given by position, too.
func positionals(f *starlark.Function) []string {
	all := keywords(f)
	return all[:len(all)-f.NumKwonlyParams()]
}

// function returns the function of a role as FILE:FUNCTION, and its params as JSON.
func (c *call) function(r role) (id, params string) {
	f := get[*starlark.Function](c, r.param)
	if f == nil {
		return id, params
	}
	id, params = f.Position().Filename()+":"+f.Name(), "{}"
	given := starlark.NewDict(0)
	if v := get[starlark.Value](c, "params"); v != nil {
		d, ok := v.(*starlark.Dict)
		if !ok {
			c.errorf("params", "params must be a dict, not %s", show(v))
			return id, params
		}
		given = d
	}
	if !c.checkParamNames(r, f, given) {
		return id, params
	}
	text, err := jsonOf(given, 0)
	switch {
	case err != nil:
		h, _ := err.(hinted)
		p := Problem{Arg: "params", Message: c.fn.Name + ": params" + err.Error(), Hint: h.hint}
		if p.Hint == strategyRole.wrapHint() { // jsonOf words its hint for a strategy, whatever the role
			p.Hint = r.wrapHint()
		}
		c.problem(p)
	case len(text) > MaxParams:
		c.errorf("params", "params take %d KiB, more than %d", len(text)>>10, MaxParams>>10)
	default:
		params = text
	}
	return id, params
}

// frozenJSON returns params as an attribute, or None if they had errors.
func frozenJSON(text string) starlark.Value {
	v, err := FromJSON([]byte(text))
	if err != nil {
		return starlark.None
	}
	return Frozen(v)
}

// checkParamNames checks the names of params against the function's.
func (c *call) checkParamNames(r role, f *starlark.Function, given *starlark.Dict) bool {
	names, first := keywords(f), ""
	if len(positionals(f)) > 0 {
		first, names = names[0], names[1:]
	}
	// Clearing bad shows whether these checks find an error, even if an earlier one has been reported.
	before := c.bad
	c.bad = false
	for k := range given.Entries() {
		name, ok := k.(starlark.String)
		switch {
		case !ok:
			c.errorf("params", "params must have strings as keys, not %s", show(k))
		case string(name) == first:
			c.errorf("params", "params[%s]: the engine itself passes %s, the first parameter", name, first)
		case !slices.Contains(names, string(name)) && !f.HasKwargs():
			hint := Suggest(string(name), names)
			if hint == "" && len(names) > 0 {
				hint = "it has " + strings.Join(names, ", ")
			}
			message := fmt.Sprintf("%s: %s %s (%s) has no parameter %s",
				c.fn.Name, r.param, f.Name(), f.Position(), name)
			c.problem(Problem{Arg: "params", Message: message, Hint: hint})
		}
	}
	var missing []string
	offset := len(keywords(f)) - len(names)
	for i, n := range names {
		if _, is, _ := given.Get(starlark.String(n)); !is && f.ParamDefault(offset+i) == nil {
			missing = append(missing, n)
		}
	}
	if len(missing) > 0 {
		arg := r.param
		if c.has("params") {
			arg = "params"
		}
		c.errorf(arg, "%s %s (%s) needs %s: pass it in params",
			r.param, f.Name(), f.Position(), strings.Join(missing, ", "))
	}
	ok := !c.bad
	c.bad = c.bad || before
	return ok
}
