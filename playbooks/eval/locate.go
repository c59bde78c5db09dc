package eval

import (
	"cmp"

	"go.starlark.net/syntax"

	"orch/builtins"
)

// locator narrows the position of a problem from the call to the argument. It parses
// modules again, but only for runs that failed.
type locator struct {
	text  sources
	calls map[string]map[[2]int32]*syntax.CallExpr
}

func (l *locator) diagnostic(p builtins.Problem, severity string) Diagnostic {
	d := at(l.place(p), p.Message)
	d.Severity, d.Hint = severity, cmp.Or(p.Hint, d.Hint)
	stack := p.Stack
	for len(stack) > 0 && stack.At(0).Pos.Line == 0 {
		stack = stack[:len(stack)-1]
	}
	if len(stack) > 1 {
		d.Trace, d.caller = trace(stack[:len(stack)-1]), caller(stack)
	}
	return d
}

func (l *locator) place(p builtins.Problem) syntax.Position {
	if p.Pos.Line == 0 {
		return p.Pos
	}
	call := l.call(p.Pos)
	if call == nil {
		return p.Pos
	}
	positional := 0
	for _, a := range call.Args {
		if id, _ := keyword(a); id != nil {
			if id.Name == p.Arg {
				return id.NamePos
			}
			continue
		}
		if u, ok := a.(*syntax.UnaryExpr); ok && (u.Op == syntax.STAR || u.Op == syntax.STARSTAR) {
			if p.Arg != "" && u.Op == syntax.STARSTAR {
				return u.OpPos
			}
			continue
		}
		positional++
		if p.Index == positional {
			return syntax.Start(a)
		}
	}
	return syntax.Start(call)
}

// call returns the call whose opening parenthesis is at pos, or nil.
func (l *locator) call(pos syntax.Position) *syntax.CallExpr {
	file := pos.Filename()
	if l.calls == nil {
		l.calls = map[string]map[[2]int32]*syntax.CallExpr{}
	}
	calls, ok := l.calls[file]
	if !ok {
		calls = map[[2]int32]*syntax.CallExpr{}
		if f, err := parse(file, l.text[file]); err == nil && l.text[file] != nil {
			for _, c := range nodesOf[*syntax.CallExpr](f) {
				calls[[2]int32{c.Lparen.Line, c.Lparen.Col}] = c
			}
		}
		l.calls[file] = calls
	}
	return calls[[2]int32{pos.Line, pos.Col}]
}
