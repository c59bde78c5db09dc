package analysis

import (
	"go.starlark.net/resolve"
	"go.starlark.net/syntax"
)

// Place is a range in a module.
type Place struct {
	Doc  *Doc
	Span Span
}

// target is a declaration that identifiers refer to.
type target struct {
	doc *Doc
	id  *syntax.Ident
}

// Definition returns where the name at an offset is declared. That of a loaded file is
// its first line. ok is false if no playbook declares the name.
func Definition(d *Doc, offset int) (at Place, ok bool) {
	for _, s := range d.tree.Stmts {
		if l, isLoad := s.(*syntax.LoadStmt); isLoad {
			start, end := l.Module.Span()
			if (Span{d.offset(start), d.offset(end)}).has(offset) {
				to := d.load(l)
				return Place{Doc: to}, to != nil
			}
		}
	}
	t, ok := d.targetAt(offset)
	if !ok {
		return at, false
	}
	return Place{t.doc, t.doc.spanOf(t.id)}, true
}

// References returns where the declaration of the name at an offset is used, itself
// included. others are the modules that may load the one that declares it.
func References(d *Doc, offset int, others []*Doc) []Place {
	t, ok := d.targetAt(offset)
	if !ok {
		return nil
	}
	all := t.uses(t.doc)
	for _, o := range others {
		if o.Path != t.doc.Path {
			all = append(all, t.uses(o)...)
		}
	}
	return all
}

// targetAt returns the declaration that the identifier at an offset refers to.
func (d *Doc) targetAt(offset int) (t target, ok bool) {
	d.eachUse(func(id *syntax.Ident, to target) {
		if d.spanOf(id).has(offset) {
			t, ok = to, true
		}
	})
	return t, ok
}

// uses returns the identifiers of a module that refer to t.
func (t target) uses(in *Doc) []Place {
	var all []Place
	in.eachUse(func(id *syntax.Ident, to target) {
		if t.same(to) {
			all = append(all, Place{in, in.spanOf(id)})
		}
	})
	return all
}

// same reports whether two targets are the same declaration. Each may have its own
// copy of the module.
func (t target) same(o target) bool {
	return t.doc.Path == o.doc.Path && t.id.NamePos.Line == o.id.NamePos.Line && t.id.NamePos.Col == o.id.NamePos.Col
}

// eachUse visits all identifiers of a module that refer to a declaration, here or in a
// module that it loads. A name in a load statement refers to that of the loaded module.
func (d *Doc) eachUse(visit func(*syntax.Ident, target)) {
	loaded := map[*syntax.Ident]target{} // by the identifier that declares it here
	functions := map[*syntax.Ident][]variable{}
	syntax.Walk(d.tree, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.LoadStmt:
			d.eachLoaded(n, func(from, to *syntax.Ident, t target) {
				if from == to {
					loaded[to] = t
				} else { // its own name is another declaration
					visit(to, target{doc: d, id: to})
				}
				visit(from, t)
			})
			return false
		case *syntax.CallExpr:
			d.eachKeyword(n, functions, visit)
		case *syntax.Ident:
			b, ok := n.Binding.(*resolve.Binding)
			if !ok || b.First == nil {
				return true
			}
			if t, ok := loaded[b.First]; ok {
				visit(n, t)
			} else {
				visit(n, target{doc: d, id: b.First})
			}
		}
		return true
	})
}

// eachLoaded visits the names of a load statement that the loaded module declares.
func (d *Doc) eachLoaded(l *syntax.LoadStmt, visit func(from, to *syntax.Ident, t target)) {
	module := d.load(l)
	for i, from := range l.From {
		t := target{doc: d, id: l.To[i]}
		if module != nil {
			if v, ok := module.global(from.Name); ok {
				t = target{doc: module, id: v.id}
			}
		}
		visit(from, l.To[i], t)
	}
}

// eachKeyword visits the names of the arguments of a call that refer to a parameter of
// a playbook's function. known has the parameters of the functions that it has seen.
func (d *Doc) eachKeyword(
	call *syntax.CallExpr, known map[*syntax.Ident][]variable, visit func(*syntax.Ident, target),
) {
	fn, ok := call.Fn.(*syntax.Ident)
	if !ok {
		return
	}
	b, ok := fn.Binding.(*resolve.Binding)
	if !ok || b.First == nil {
		return
	}
	params, ok := known[b.First]
	if !ok {
		if v, ok := d.lookup(fn.Name, d.offset(call.Lparen)); ok {
			if origin, _ := v.origin(); origin.def != nil {
				params = origin.doc.params(origin.def)
			}
		}
		known[b.First] = params
	}
	for _, a := range call.Args {
		b, ok := a.(*syntax.BinaryExpr)
		if !ok || b.Op != syntax.EQ {
			continue
		}
		name := b.X.(*syntax.Ident) // the parser ensures it
		for _, p := range params {
			if p.id.Name == name.Name {
				visit(name, target{doc: p.doc, id: p.id})
			}
		}
	}
}

// LoadOf returns the line of the load statement by which a module loads the one at a
// path, directly or not, or 0 if it doesn't.
func LoadOf(d *Doc, path string) int {
	seen := map[string]bool{}
	var search func(*Doc) int
	search = func(d *Doc) int {
		if d == nil || seen[d.Path] {
			return 0
		}
		seen[d.Path] = true
		for _, s := range d.tree.Stmts {
			if l, ok := s.(*syntax.LoadStmt); ok {
				to := d.load(l)
				isDirect := to != nil && to.Path == path
				if isDirect || search(to) > 0 {
					return int(l.Load.Line)
				}
			}
		}
		return 0
	}
	return search(d)
}
