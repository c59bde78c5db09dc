package analysis

import (
	"slices"
	"strings"

	"go.starlark.net/syntax"
)

// variable is a name of a playbook or module.
type variable struct {
	doc   *Doc
	id    *syntax.Ident
	value syntax.Expr     // what is assigned to it, or the default of a parameter; may be nil
	def   *syntax.DefStmt // the function of that name, or nil
	param *syntax.DefStmt // the function that it is a parameter of, or nil
	index int             // of the parameter

	from       *syntax.LoadStmt // the statement that loads it, or nil
	loadedName string           // its name in the loaded module
}

// scope has what a Doc declares outside its functions.
type scope struct {
	all    []variable
	named  map[string]int // the first variable of each name in all
	starts []int          // offset of each statement outside functions
	stmts  []syntax.Stmt  // those statements
}

func (d *Doc) newScope() *scope {
	s := &scope{all: d.declared(d.tree.Stmts), named: map[string]int{}}
	for i, v := range s.all {
		if _, ok := s.named[v.id.Name]; !ok {
			s.named[v.id.Name] = i
		}
	}
	s.stmts, s.starts = d.starts(d.tree.Stmts)
	return s
}

// starts returns the statements of a block without those in functions, and their
// offsets.
func (d *Doc) starts(block []syntax.Stmt) (all []syntax.Stmt, offsets []int) {
	eachStatement(block, func(s syntax.Stmt) {
		start, _ := s.Span()
		all = append(all, s)
		offsets = append(offsets, d.offset(start))
	})
	return all, offsets
}

// inner returns the variables of the functions around an offset, innermost first.
func (d *Doc) inner(offset int) []variable {
	var all []variable
	stmts, starts := d.top.stmts, d.top.starts
	for {
		def := d.functionAt(stmts, starts, offset)
		if def == nil {
			return all
		}
		all = slices.Concat(d.declared(def.Body), d.params(def), all)
		stmts, starts = d.starts(def.Body)
	}
}

// visible returns the variables that can be used at an offset, innermost first.
func (d *Doc) visible(offset int) []variable { return append(d.inner(offset), d.top.all...) }

// functionAt returns the function among statements whose body an offset is in, also if
// the offset is on an indented line after its last statement.
func (d *Doc) functionAt(stmts []syntax.Stmt, starts []int, offset int) *syntax.DefStmt {
	i, found := slices.BinarySearch(starts, offset)
	if !found {
		i--
	}
	if i < 0 {
		return nil
	}
	def, ok := stmts[i].(*syntax.DefStmt)
	if ok && (offset <= d.offset(syntax.End(def)) || d.indentAt(d.lineOf(offset)) >= int(def.Def.Col)) {
		return def
	}
	return nil
}

// indentAt returns the number of characters before the text of a line, from 0, or
// before the cursor on an empty line.
func (d *Doc) indentAt(line int) int {
	rest := d.Text[d.lines[line]:]
	return len(rest) - len(strings.TrimLeft(rest, " \t"))
}

// declared returns the variables that a block declares, without its functions' own.
func (d *Doc) declared(block []syntax.Stmt) []variable {
	var all []variable
	bind := func(e, value syntax.Expr) {
		syntax.Walk(e, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.Ident:
				if n != e { // one of several
					value = nil
				}
				all = append(all, variable{doc: d, id: n, value: value})
			case *syntax.DotExpr, *syntax.IndexExpr:
				return false
			}
			return true
		})
	}
	eachStatement(block, func(s syntax.Stmt) {
		switch s := s.(type) {
		case *syntax.AssignStmt:
			if s.Op == syntax.EQ {
				bind(s.LHS, s.RHS)
			}
		case *syntax.ForStmt:
			bind(s.Vars, nil)
		case *syntax.DefStmt:
			all = append(all, variable{doc: d, id: s.Name, def: s})
		case *syntax.LoadStmt:
			for i, to := range s.To {
				all = append(all, variable{doc: d, id: to, from: s, loadedName: s.From[i].Name})
			}
		}
	})
	return all
}

// params returns the parameters of a function.
func (d *Doc) params(def *syntax.DefStmt) []variable {
	var all []variable
	for i, p := range def.Params {
		v := variable{doc: d, param: def, index: i}
		switch p := p.(type) {
		case *syntax.Ident:
			v.id = p
		case *syntax.BinaryExpr:
			v.id, v.value = p.X.(*syntax.Ident), p.Y
		case *syntax.UnaryExpr:
			v.id, _ = p.X.(*syntax.Ident) // a single * has no name
		}
		if v.id != nil {
			all = append(all, v)
		}
	}
	return all
}

// eachStatement visits the statements of a block and of the loops and conditions in
// it, but not those of functions.
func eachStatement(block []syntax.Stmt, visit func(syntax.Stmt)) {
	for _, s := range block {
		visit(s)
		switch s := s.(type) {
		case *syntax.IfStmt:
			eachStatement(s.True, visit)
			eachStatement(s.False, visit)
		case *syntax.ForStmt:
			eachStatement(s.Body, visit)
		case *syntax.WhileStmt:
			eachStatement(s.Body, visit)
		}
	}
}

// lookup returns the variable of that name that is visible at an offset.
func (d *Doc) lookup(name string, offset int) (variable, bool) {
	for _, v := range d.inner(offset) {
		if v.id.Name == name {
			return v, true
		}
	}
	i, ok := d.top.named[name]
	if !ok {
		return variable{}, false
	}
	return d.top.all[i], true
}

// global returns the variable that a module declares for others.
func (d *Doc) global(name string) (variable, bool) {
	if i, ok := d.top.named[name]; ok && d.top.all[i].from == nil {
		return d.top.all[i], true
	}
	return variable{}, false
}

// origin returns the variable in the module that declares it. ok is false if that
// module can't be read or lacks the name.
func (v variable) origin() (in variable, ok bool) {
	if v.from == nil {
		return v, true
	}
	if d := v.doc.load(v.from); d != nil {
		return d.global(v.loadedName)
	}
	return v, false
}
