package builtins

import (
	"fmt"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"
)

// Param is one parameter of a Func.
type Param struct {
	Name     string
	Kind     Kind
	Default  string // a Starlark literal; "" makes the parameter required
	Doc      string
	Position bool // may be given by position
	PerTask  bool // may contain placeholders such as task.slot
	Secrets  bool // may contain placeholders for the values of secrets, as a task's messages do
	value    any  // the default as Kind reads it; nil for None
}

// Func is a builtin: its table and its implementation. The values that it returns have
// its parameters as attributes.
type Func struct {
	Name    string // "service", "health.http"
	Doc     string // its first line is a summary
	Params  []Param
	Rest    string // meaning of further keywords; "" refuses them
	Returns string // Starlark type
	Example string
	// Elsewhere maps the names that Docker and Compose use for a parameter to
	// advice on what to use instead.
	Elsewhere map[string]string

	attribute     bool // a value, not a function
	build         func(c *call) (starlark.Value, error)
	index         map[string]int
	numPositional int
	defaults      []any // by parameter
}

// call is a call of a Func in progress.
type call struct {
	fn     *Func
	run    *Run
	thread *starlark.Thread
	at     syntax.Position
	values []any  // by parameter; nil for None or missing ones. A buffer of run, valid only during the call
	given  []bool // whether each parameter was given; also a buffer of run
	rest   []starlark.Tuple
	bad    bool // an error was reported

	declared *Declaration // the record of the call, with Run.Explain
}

func (f *Func) init() *Func {
	f.index = make(map[string]int, len(f.Params))
	f.defaults = make([]any, len(f.Params))
	for i := range f.Params {
		p := &f.Params[i]
		f.index[p.Name] = i
		if p.Position {
			f.numPositional++
		}
		if p.Default == "" || p.Default == "None" {
			continue
		}
		v, err := starlark.EvalOptions(&syntax.FileOptions{}, new(starlark.Thread), f.Name, p.Default, nil)
		if err == nil {
			p.value, err = p.Kind.read(v)
		}
		if err != nil {
			panic(fmt.Sprintf("builtins: default of %s(%s): %v", f.Name, p.Name, err))
		}
		f.defaults[i] = p.value
	}
	return f
}

// builtin returns the Starlark function.
func (f *Func) builtin() *starlark.Builtin {
	f.init()
	return f.builtinFor(f.build)
}

// builtinFor returns the Starlark function with another implementation, such as
// that of a method, which knows its receiver.
func (f *Func) builtinFor(build func(*call) (starlark.Value, error)) *starlark.Builtin {
	return starlark.NewBuiltin(f.Name, func(
		t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
	) (starlark.Value, error) {
		c := f.begin(t)
		c.unpack(args, kwargs)
		c.checkRequired()
		return c.finish(build(c))
	})
}

// begin returns a call that uses the run's buffers, which the next call overwrites. So a builtin that evaluates
// Starlark, as compose() does, must read its arguments first, and a value keeps a copy (call.arguments).
func (f *Func) begin(t *starlark.Thread) *call {
	n, r := len(f.Params), runOf(t)
	if cap(r.values) < n {
		r.values, r.given = make([]any, n), make([]bool, n)
	}
	c := &call{fn: f, run: r, thread: t, at: callerPos(t), values: r.values[:n], given: r.given[:n]}
	copy(c.values, f.defaults)
	clear(c.given)
	c.declare()
	return c
}

// finish returns the result of the call, or ends the run if it has too many errors.
func (c *call) finish(v starlark.Value, err error) (starlark.Value, error) {
	if err == nil && len(c.run.Problems) >= MaxProblems {
		err = ErrTooMany
	}
	return v, err
}

// unpack assigns the arguments to the parameters, and reports those that don't fit.
func (c *call) unpack(args starlark.Tuple, kwargs []starlark.Tuple) {
	f := c.fn
	if len(args) > f.numPositional {
		want := "no argument by position"
		if f.numPositional > 0 {
			want = "only " + strings.Join(f.ParamNames()[:f.numPositional], " and ") + " by position"
		}
		message := fmt.Sprintf("%s takes %s; write the rest as NAME = VALUE", f.Name, want)
		c.problem(Problem{Index: f.numPositional + 1, Message: message})
		args = args[:f.numPositional]
	}
	for i, v := range args {
		c.set(i, v, i+1)
	}
	for _, kw := range kwargs {
		name, _ := starlark.AsString(kw[0])
		i, ok := f.index[name]
		switch {
		case !ok && f.Rest != "":
			c.rest = append(c.rest, kw)
			if c.declared != nil {
				c.declared.Rest = append(c.declared.Rest, kw)
			}
		case !ok:
			c.problem(f.unknown(name))
		case i < len(args):
			c.problem(Problem{Arg: name, Message: fmt.Sprintf("%s: %s is given twice", f.Name, name)})
		default:
			c.set(i, kw[1], 0)
		}
	}
}

// set reads v as the argument for parameter i. position counts from 1, and is 0 for a keyword argument.
func (c *call) set(i int, v starlark.Value, position int) {
	p := &c.fn.Params[i]
	c.recordArgument(p, v, position)
	if v == starlark.None { // the default, even if with_() started from a value
		c.values[i], c.given[i] = p.value, false
		return
	}
	x, err := p.Kind.read(v)
	c.given[i] = true
	if err == nil {
		err = p.checkPlaceholders(x)
		if err == nil {
			err = c.checkTemplates(p, x, position)
		}
		if err != nil {
			c.values[i] = asOneTask(x) // so that no other rule complains as well
		}
	}
	if err != nil {
		h, _ := err.(hinted)
		c.problem(Problem{Arg: p.Name, Index: position, Message: c.fn.Name + ": " + p.Name + err.Error(), Hint: h.hint})
		return
	}
	c.values[i] = x
}

func (c *call) checkRequired() {
	var missing []string
	for i := range c.fn.Params {
		if p := &c.fn.Params[i]; p.Default == "" && !c.given[i] {
			missing = append(missing, p.Name)
		}
	}
	if len(missing) > 0 {
		c.problem(Problem{Message: fmt.Sprintf("%s needs %s", c.fn.Name, strings.Join(missing, ", "))})
	}
}

// unknown returns the problem with a keyword that f doesn't take.
func (f *Func) unknown(name string) Problem {
	if why, ok := f.Elsewhere[name]; ok {
		return Problem{Arg: name, Message: fmt.Sprintf("%s does not take %s: %s", f.Name, name, why)}
	}
	names := f.ParamNames()
	return Problem{Arg: name, Message: fmt.Sprintf("%s has no parameter %q", f.Name, name), Hint: Suggest(name, names)}
}

func (c *call) problem(p Problem) {
	c.bad = true
	p.Pos = c.at
	p.Stack = c.thread.CallStack()
	c.run.report(p)
}

// warn reports a warning about one argument, or about the whole call if arg is "".
func (c *call) warn(arg, message string) {
	p := Problem{Pos: c.at, Arg: arg, Message: message, Stack: c.thread.CallStack()}
	c.run.Warnings = append(c.run.Warnings, p)
}

// errorf reports an error in one argument, or in the whole call if arg is "".
func (c *call) errorf(arg, format string, args ...any) {
	p := Problem{Arg: arg, Message: c.fn.Name + ": " + fmt.Sprintf(format, args...)}
	if i, ok := c.fn.index[arg]; ok && c.fn.Params[i].Position {
		p.Index = i + 1
	}
	c.problem(p)
}

// has reports whether a parameter was given, and not as None. That includes an argument that its Kind has refused, for
// which get still returns the default, or in with_ the original value.
func (c *call) has(name string) bool { return c.given[c.indexOf(name)] }

// indexOf returns the index of a parameter.
func (c *call) indexOf(name string) int {
	i, ok := c.fn.index[name]
	if !ok {
		panic("builtins: " + c.fn.Name + " has no parameter " + name)
	}
	return i
}

// get returns the value of a parameter, or T's zero value if it is None.
func get[T any](c *call, name string) T {
	x, _ := c.values[c.indexOf(name)].(T)
	return x
}

func (c *call) str(name string) string { return get[string](c, name) }
func (c *call) bool(name string) bool  { return get[bool](c, name) }
func (c *call) int(name string) int    { return get[int](c, name) }

// ParamNames returns the names of the parameters, in their order.
func (f *Func) ParamNames() (names []string) {
	for _, p := range f.Params {
		names = append(names, p.Name)
	}
	return names
}
