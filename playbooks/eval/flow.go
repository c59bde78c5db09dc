package eval

import (
	"slices"

	"go.starlark.net/resolve"
	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
)

// flow finds the params that an expression may depend on, by reading the source: it
// follows variables to all of their assignments, arguments to the call that gave them,
// and loaded names to their module. It may find too many, for instance of a branch
// that wasn't taken, and it doesn't see values that are added to a list or dict later.
type flow struct {
	*evaluation
	files map[string]*resolvedFile
	seen  map[syntax.Expr]bool
	found []foundParam
}

type foundParam struct {
	name string
	pos  syntax.Position
}

// resolvedFile is a module whose identifiers have bindings.
type resolvedFile struct {
	calls map[[2]int32]*syntax.CallExpr // by the line and column of the opening parenthesis
	// values has what each variable is assigned, and what each function returns, by the
	// first identifier of the variable.
	values map[*syntax.Ident][]syntax.Expr
	loads  map[*syntax.Ident]loadedName
	params map[*syntax.Ident]parameter
}

// loadedName is a name in another module.
type loadedName struct{ module, name string }

// parameter is a parameter of a function.
type parameter struct {
	function *resolve.Function
	index    int         // from 0
	rest     bool        // *args or **kwargs
	def      syntax.Expr // its default; nil if it has none
}

// file returns a module, which is known to be valid, or nil if it wasn't read.
func (w *flow) file(id string) *resolvedFile {
	if f, ok := w.files[id]; ok {
		return f
	}
	w.files[id] = nil
	text, ok := w.read[id]
	if !ok {
		return nil
	}
	tree, err := parse(id, text)
	if err != nil || resolve.File(tree, builtins.Predeclared().Has, starlark.Universe.Has) != nil {
		return nil
	}
	f := &resolvedFile{
		calls: map[[2]int32]*syntax.CallExpr{}, values: map[*syntax.Ident][]syntax.Expr{},
		loads: map[*syntax.Ident]loadedName{}, params: map[*syntax.Ident]parameter{},
	}
	syntax.Walk(tree, f.visit)
	w.files[id] = f
	return f
}

func (f *resolvedFile) visit(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.CallExpr:
		f.calls[[2]int32{n.Lparen.Line, n.Lparen.Col}] = n
	case *syntax.AssignStmt:
		f.assign(n.LHS, n.RHS)
	case *syntax.ForStmt:
		f.assign(n.Vars, n.X)
	case *syntax.ForClause:
		f.assign(n.Vars, n.X)
	case *syntax.LoadStmt:
		for i, to := range n.To {
			f.loads[firstUse(to)] = loadedName{n.ModuleName(), n.From[i].Name}
		}
	case *syntax.DefStmt:
		f.function(n.Function)
		for _, r := range nodesOf[*syntax.ReturnStmt](n) {
			if r.Result != nil {
				f.assign(n.Name, r.Result)
			}
		}
	case *syntax.LambdaExpr:
		f.function(n.Function)
	}
	return true
}

// assign notes that the variables on the left depend on a value.
func (f *resolvedFile) assign(to, value syntax.Expr) {
	switch to := to.(type) {
	case *syntax.Ident:
		if id := firstUse(to); id != nil {
			f.values[id] = append(f.values[id], value)
		}
	case *syntax.ParenExpr:
		f.assign(to.X, value)
	case *syntax.TupleExpr:
		for _, x := range to.List {
			f.assign(x, value)
		}
	case *syntax.ListExpr:
		for _, x := range to.List {
			f.assign(x, value)
		}
	case *syntax.IndexExpr: // x[i] = value changes x
		f.assign(to.X, value)
	}
}

func (f *resolvedFile) function(resolved any) {
	fn, ok := resolved.(*resolve.Function)
	if !ok {
		return
	}
	for i, x := range fn.Params {
		p := parameter{function: fn, index: i}
		switch e := x.(type) {
		case *syntax.BinaryExpr:
			x, p.def = e.X, e.Y
		case *syntax.UnaryExpr:
			x, p.rest = e.X, true
		}
		if id, ok := x.(*syntax.Ident); ok {
			f.params[firstUse(id)] = p
		}
	}
}

// firstUse returns the identifier that stands for a variable, or nil for a builtin.
func firstUse(id *syntax.Ident) *syntax.Ident {
	if b, ok := id.Binding.(*resolve.Binding); ok {
		return b.First
	}
	return nil
}

// origin is the expression of an argument.
type origin struct {
	expr  syntax.Expr // nil if it isn't known
	at    syntax.Position
	stack starlark.CallStack // the calls that led there, the innermost has the expression
}

// argument returns the expression that a call gives a parameter. stack ends with that
// call; index is the argument's position, from 1, or 0; key narrows a dict to an entry.
// What a function passes on with **kwargs comes from its caller.
func (w *flow) argument(stack starlark.CallStack, name string, index int, key *string) origin {
	pos := stack.At(0).Pos
	f, call := w.call(pos)
	if call == nil {
		return origin{nil, pos, stack}
	}
	expr, at := passed(call, name, index)
	if expr == nil {
		return origin{nil, syntax.Start(call), stack}
	}
	if all, ok := expr.(*syntax.UnaryExpr); ok && all.Op == syntax.STARSTAR && len(stack) > 1 {
		if id, ok := all.X.(*syntax.Ident); ok && f.params[firstUse(id)].rest {
			if outer := w.argument(stack[:len(stack)-1], name, 0, key); outer.expr != nil {
				return outer
			}
		}
	}
	if dict, ok := expr.(*syntax.DictExpr); ok && key != nil {
		for _, entry := range dict.List {
			if entry := entry.(*syntax.DictEntry); isText(entry.Key, *key) {
				return origin{entry.Value, syntax.Start(entry), stack}
			}
		}
	}
	return origin{expr, at, stack}
}

// call returns the call whose opening parenthesis is at a position, or nil.
func (w *flow) call(pos syntax.Position) (*resolvedFile, *syntax.CallExpr) {
	f := w.file(pos.Filename())
	if f == nil {
		return nil, nil
	}
	return f, f.calls[[2]int32{pos.Line, pos.Col}]
}

// passed returns the argument of a call for a parameter, by its name or its position
// from 1, and where it starts. It is that of * or ** if nothing else can have it.
func passed(call *syntax.CallExpr, name string, index int) (syntax.Expr, syntax.Position) {
	position := 0
	var rest syntax.Expr
	for _, a := range call.Args {
		switch a := a.(type) {
		case *syntax.BinaryExpr:
			if a.Op == syntax.EQ {
				if isName(a.X, name) {
					return a.Y, syntax.Start(a)
				}
				continue
			}
		case *syntax.UnaryExpr:
			if a.Op == syntax.STAR || a.Op == syntax.STARSTAR {
				rest = a
				continue
			}
		}
		position++
		if position == index {
			return a, syntax.Start(a)
		}
	}
	if rest == nil {
		return nil, call.Lparen
	}
	return rest, syntax.Start(rest)
}

func isText(e syntax.Expr, text string) bool {
	s, ok := literalText(e)
	return ok && s == text
}

// follow adds the params that an expression may depend on to found. stack has the
// calls that led to the expression, whose function is the innermost.
func (w *flow) follow(e syntax.Expr, stack starlark.CallStack) {
	if e == nil || w.seen[e] || len(stack) == 0 {
		return
	}
	if w.seen == nil {
		w.seen = map[syntax.Expr]bool{}
	}
	w.seen[e] = true
	id := stack.At(0).Pos.Filename()
	f := w.file(id)
	if f == nil {
		return
	}
	syntax.Walk(e, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.DotExpr:
			w.follow(n.X, stack)
			return false
		case *syntax.BinaryExpr:
			if n.Op == syntax.EQ { // the name of a keyword isn't a variable
				w.follow(n.Y, stack)
				return false
			}
		case *syntax.CallExpr:
			if name, ok := literalText(argument(n, "name", 0)); ok && isName(n.Fn, "param") {
				w.add(name, syntax.Start(n))
				return false
			}
		case *syntax.Ident:
			w.variable(f, id, n, stack)
		}
		return true
	})
}

func (w *flow) add(name string, pos syntax.Position) {
	if !slices.ContainsFunc(w.found, func(p foundParam) bool { return p.name == name }) {
		w.found = append(w.found, foundParam{name, pos})
	}
}

// variable follows a variable to the expressions that it may have its value from.
func (w *flow) variable(f *resolvedFile, file string, id *syntax.Ident, stack starlark.CallStack) {
	first := firstUse(id)
	if first == nil {
		return
	}
	for _, value := range f.values[first] {
		w.follow(value, stack)
	}
	if from, ok := f.loads[first]; ok {
		w.loaded(file, from)
	}
	// The stack only says where a parameter's value came from if it belongs to the innermost function.
	p, ok := f.params[first]
	if !ok || len(stack) < 2 || stack.At(0).Name != p.function.Name {
		return
	}
	outer := stack[:len(stack)-1]
	_, call := w.call(outer.At(0).Pos)
	if call == nil {
		return
	}
	if p.rest { // any argument may end up in *args or **kwargs
		for _, given := range call.Args {
			w.follow(given, outer)
		}
		return
	}
	if given, _ := passed(call, first.Name, p.index+1); given != nil {
		w.follow(given, outer)
	} else {
		w.follow(p.def, stack)
	}
}

// loaded follows a name to the module that it is loaded from.
func (w *flow) loaded(from string, name loadedName) {
	id, err := resolveLoad(from, name.module)
	f := w.file(id)
	if err != nil || f == nil {
		return
	}
	for first, values := range f.values {
		if b, ok := first.Binding.(*resolve.Binding); ok && b.Scope == resolve.Global && first.Name == name.name {
			for _, value := range values {
				w.follow(value, starlark.CallStack{{Name: "<toplevel>", Pos: first.NamePos}})
			}
		}
	}
}
