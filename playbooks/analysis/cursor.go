package analysis

import (
	"slices"

	"go.starlark.net/syntax"
)

// cursor is what surrounds an offset in a text.
type cursor struct {
	doc       *Doc
	offset    int
	inComment bool
	at        *token      // the word or string that the offset is in or at the end of, or nil
	of        syntax.Expr // what is before the dot, if at follows one
	dotted    bool        // at follows a dot
	starts    bool        // at starts its argument, or its statement
	start     int         // where its statement starts, or offset
	calls     []call      // the calls and brackets around it, innermost last
}

// call is a call whose arguments the cursor is in, or another bracket.
type call struct {
	fn      syntax.Expr // nil for other brackets, or if it isn't an expression
	load    bool        // a load statement
	first   *token      // its first argument, if that is a single token
	arg     int         // index of the argument
	keyword string      // name of the argument; "" if it is given by position
	given   []string    // names of all arguments, also of later ones
}

// cursorAt returns the surroundings of an offset.
func (d *Doc) cursorAt(offset int) *cursor {
	c := &cursor{doc: d, offset: offset, starts: true, start: offset}
	c.inComment = slices.ContainsFunc(d.comments, func(s Span) bool { return s.Start < offset && offset <= s.End })
	tokens := d.statementTokens(offset)
	if tokens == nil {
		return c
	}
	n := countTokensBefore(tokens, offset)
	last := tokens[len(tokens)-1]
	if n == len(tokens) && d.lineOf(last.End) < d.lineOf(offset) && len(unclosedBrackets(tokens)) == 0 {
		return c // a new line after a complete statement
	}
	if n < len(tokens) && tokens[n].Start <= offset && tokens[n].kind != symbol {
		c.at = &tokens[n]
	}
	c.start = tokens[0].Start
	before := tokens[:n]
	for _, i := range unclosedBrackets(before) {
		c.calls = append(c.calls, d.callAt(tokens, i, n))
	}
	c.starts = n == 0 || before[n-1].is("(,")
	if n > 0 && before[n-1].is(".") {
		c.dotted = true
		c.of = d.exprBefore(before[:n-1])
	}
	return c
}

// statementTokens returns the tokens of the last statement that starts at or before an offset, or nil.
func (d *Doc) statementTokens(offset int) []token {
	for _, s := range slices.Backward(d.statements) {
		if s.tokens[0].Start <= offset {
			return s.tokens
		}
	}
	return nil
}

// countTokensBefore returns how many tokens are complete at an offset. A symbol that ends there is complete, but a word
// that ends there is still being typed.
func countTokensBefore(tokens []token, offset int) int {
	n := 0
	for n < len(tokens) && tokens[n].End < offset {
		n++
	}
	if n < len(tokens) && tokens[n].is("()[]{}.,=:+-*/%<>!|&^~;") && tokens[n].End == offset {
		n++
	}
	return n
}

// unclosedBrackets returns the indexes of the brackets that have no end.
func unclosedBrackets(tokens []token) []int {
	var open []int
	for i, t := range tokens {
		switch {
		case t.is("([{"):
			open = append(open, i)
		case t.is(")]}") && len(open) > 0:
			open = open[:len(open)-1]
		}
	}
	return open
}

// callAt returns the call whose opening bracket is tokens[open]; the cursor is before
// tokens[n].
func (d *Doc) callAt(tokens []token, open, n int) call {
	var c call
	if !tokens[open].is("(") {
		return c
	}
	c.load = open == 1 && tokens[0].text == "load"
	if !c.load {
		c.fn = d.exprBefore(tokens[:open])
	}
	if open+1 < len(tokens) && tokens[open+1].kind == quoted {
		c.first = &tokens[open+1]
	}
	depth := 0
	for i := open + 1; i < len(tokens); i++ {
		t := tokens[i]
		switch {
		case t.is("([{"):
			depth++
		case t.is(")]}"):
			depth--
		case depth == 0 && t.is(",") && i < n:
			c.arg++
			c.keyword = ""
		case depth == 0 && endsInArgumentName(tokens[open+1:i]) && t.is("="):
			c.given = append(c.given, tokens[i-1].text)
			if i < n {
				c.keyword = tokens[i-1].text
			}
		}
		if depth < 0 {
			break
		}
	}
	return c
}

// endsInArgumentName reports whether the last token of an argument list is a word that starts its argument.
func endsInArgumentName(tokens []token) bool {
	last := len(tokens) - 1
	if last < 0 || tokens[last].kind != word {
		return false
	}
	return last == 0 || tokens[last-1].is(",")
}

// endsOperand reports whether a bracket after t is a call or an index, rather than the start of a list or a group.
func (t token) endsOperand() bool {
	if t.kind == word {
		return !isReserved(t.text)
	}
	return t.is(")]")
}

// exprBefore returns the primary expression that tokens end with, such as a.b(c), or
// nil.
func (d *Doc) exprBefore(tokens []token) syntax.Expr {
	i := len(tokens) - 1
	for i >= 0 {
		switch t := tokens[i]; {
		case t.is(")]}"):
			i = openingBracket(tokens, i)
			if i > 0 && tokens[i-1].endsOperand() {
				i--
				continue
			}
		case t.kind == symbol || isReserved(t.text):
			return nil
		}
		if i < 2 || !tokens[i-1].is(".") {
			break
		}
		i -= 2 // to the operand before the dot
	}
	if i < 0 {
		return nil
	}
	e, err := (&syntax.FileOptions{}).ParseExpr(d.Path, d.Text[tokens[i].Start:tokens[len(tokens)-1].End], 0)
	if err != nil {
		return nil
	}
	return e
}

// openingBracket returns the index of the bracket that the bracket at end ends, or -1.
func openingBracket(tokens []token, end int) int {
	depth := 0
	for i := end; i >= 0; i-- {
		switch {
		case tokens[i].is(")]}"):
			depth++
		case tokens[i].is("([{"):
			depth--
			if depth == 0 {
				return i
			}
		}
	}
	return -1
}

// keywords of the language that may start a statement or an expression.
var keywords = []string{
	"and", "break", "continue", "def", "elif", "else", "for", "if", "in", "lambda", "load", "not", "or", "pass",
	"return", "while",
}

func isReserved(word string) bool { return slices.Contains(keywords, word) }
