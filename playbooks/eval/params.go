package eval

import (
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/resolve"
	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/builtins/formats"
)

// Param is a param() of a playbook, as its source declares it.
type Param struct {
	Name     string `json:"name"`
	Type     string `json:"type"`
	Default  string `json:"default,omitempty"` // source text; "" if Required
	Required bool   `json:"required,omitempty"`
	Choices  string `json:"choices,omitempty"` // source text, like those below
	Min      string `json:"min,omitempty"`
	Max      string `json:"max,omitempty"`
	Pattern  string `json:"pattern,omitempty"`
	Of       string `json:"of,omitempty"`   // type of a list's elements, or of a dict's values
	Keys     string `json:"keys,omitempty"` // of a dict, as source text
	Doc      string `json:"doc,omitempty"`
	Line     int    `json:"line"`
}

// Limits returns the values that the param may have, in words; "" if any.
func (p Param) Limits() string {
	var all []string
	if p.Choices != "" {
		all = append(all, p.Choices)
	}
	switch {
	case p.Min != "" && p.Max != "":
		all = append(all, p.Min+" to "+p.Max)
	case p.Min != "":
		all = append(all, "at least "+p.Min)
	case p.Max != "":
		all = append(all, "at most "+p.Max)
	}
	if p.Pattern != "" {
		all = append(all, "pattern "+p.Pattern)
	}
	if p.Keys != "" {
		all = append(all, "keys "+p.Keys)
	}
	return strings.Join(all, ", ")
}

// Params returns the params of the playbook at path, in its order, without
// evaluating it.
func Params(path string, p Program) ([]Param, error) {
	src, id, err := openDisk(path, p)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	text, err := src.read(id)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	f, err := parse(id, text)
	if err == nil {
		err = checkParams(f, true)
	}
	if err != nil {
		return nil, newError(sources{id: text}, diagnosticsOf(err))
	}
	all := paramsOf(f, text)
	for _, file := range composeFiles(f, id) {
		if c, err := readCompose(src, file); err == nil { // else the evaluation says what is wrong
			if f, err := parse(file, c.Text); err == nil {
				all = append(all, paramsOf(f, c.Text)...)
			}
		}
	}
	return all, nil
}

// ParamsOfText is Params for a playbook that exists only in memory, and reads no Compose file.
func ParamsOfText(name string, text []byte) ([]Param, error) {
	f, err := parse(name, text)
	if err != nil {
		return nil, err
	}
	return paramsOf(f, text), nil
}

// ReadParams reads a JSON object of params, for Options.Params.
func ReadParams(text []byte) (map[string]any, error) {
	fields, err := formats.Fields(".json", text)
	if err != nil {
		return nil, err
	}
	all := make(map[string]any, len(fields))
	for _, f := range fields {
		all[f.Name] = f.Value
	}
	return all, nil
}

func paramsOf(f *syntax.File, text []byte) []Param {
	lines := strings.SplitAfter(string(textOf(text)), "\n")
	var all []Param
	eachParam(f, func(call *syntax.CallExpr) {
		name, ok := literalText(argument(call, "name", 0))
		if !ok {
			return
		}
		p := Param{Name: name, Required: true, Type: "string", Line: int(call.Lparen.Line)}
		if d := argument(call, "default", keywordOnly); d != nil {
			p.Required = false
			p.Default = excerpt(lines, d)
			p.Type = typeOf(d, f, 0)
		}
		if t, ok := literalText(argument(call, "type", keywordOnly)); ok {
			p.Type = t
		}
		for name, to := range map[string]*string{
			"choices": &p.Choices, "min": &p.Min, "max": &p.Max, "pattern": &p.Pattern, "keys": &p.Keys,
		} {
			if e := argument(call, name, keywordOnly); e != nil {
				*to = excerpt(lines, e)
			}
		}
		p.Of, _ = literalText(argument(call, "of", keywordOnly))
		p.Doc, _ = literalText(argument(call, "doc", keywordOnly))
		all = append(all, p)
	})
	return all
}

// checkParams refuses uses of param that Params couldn't list.
func checkParams(f *syntax.File, root bool) error {
	const why = ", so that params can be listed without running the playbook"
	var errs resolve.ErrorList
	// Walk visits a node before its parts, so an identifier is marked as allowed before it is checked.
	allowed := map[*syntax.Ident]bool{}
	eachParam(f, func(call *syntax.CallExpr) {
		allowed[call.Fn.(*syntax.Ident)] = true
		if arg := argument(call, "name", 0); root && arg != nil {
			if _, ok := literalText(arg); !ok {
				errs = append(errs, resolve.Error{
					Pos: syntax.Start(arg), Msg: "param's name must be a literal string" + why,
				})
			}
		}
	})
	syntax.Walk(f, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Ident:
			if n.Name == "param" && !allowed[n] {
				errs = append(errs, resolve.Error{
					Pos: n.NamePos, Msg: "param can only be called, by its own name" + why,
				})
			}
		case *syntax.DotExpr:
			allowed[n.Name] = true // an attribute of this name is fine
		case *syntax.CallExpr: // a keyword of this name is fine
			for _, a := range n.Args {
				if id, _ := keyword(a); id != nil {
					allowed[id] = true
				}
			}
		}
		return true
	})
	if len(errs) > 0 {
		return errs
	}
	return nil
}

func eachParam(f *syntax.File, visit func(*syntax.CallExpr)) {
	syntax.Walk(f, func(n syntax.Node) bool {
		if call := callOf(n, "param"); call != nil {
			visit(call)
		}
		return true
	})
}

// keyword returns the parts of an argument NAME = VALUE, or nil for any other.
func keyword(arg syntax.Expr) (name *syntax.Ident, value syntax.Expr) {
	if b, ok := arg.(*syntax.BinaryExpr); ok && b.Op == syntax.EQ {
		return b.X.(*syntax.Ident), b.Y // the parser ensures it
	}
	return nil, nil
}

// keywordOnly is the position of a parameter that can only be given by name.
const keywordOnly = -1

// argument returns the argument of a call with a name, or else at a position, or nil.
func argument(call *syntax.CallExpr, name string, position int) syntax.Expr {
	for i, a := range call.Args {
		if id, value := keyword(a); id != nil && id.Name == name {
			return value
		} else if id == nil && i == position {
			return a
		}
	}
	return nil
}

func literalText(e syntax.Expr) (string, bool) {
	l, ok := e.(*syntax.Literal)
	if !ok {
		return "", false
	}
	s, ok := l.Value.(string)
	return s, ok && l.Token == syntax.STRING
}

// excerpt returns the source text of an expression, on one line.
func excerpt(lines []string, e syntax.Expr) string {
	start, end := e.Span()
	var b strings.Builder
	for l := start.Line; l <= end.Line && int(l) <= len(lines); l++ {
		runes := []rune(lines[l-1])
		from, to := 0, len(runes)
		if l == start.Line {
			from = min(int(start.Col)-1, len(runes))
		}
		if l == end.Line {
			to = min(int(end.Col)-1, len(runes))
		}
		if from < to {
			b.WriteString(string(runes[from:to]))
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// unknownParams returns errors for given params that the playbook doesn't have.
func unknownParams(
	id string, text []byte, given []string, places map[string]ParamPlace, used func(string) bool,
) []Diagnostic {
	var declared []string
	if f, err := parse(id, text); err == nil {
		for _, p := range paramsOf(f, text) {
			declared = append(declared, p.Name)
		}
	}
	var all []Diagnostic
	for _, g := range given {
		if !used(g) && !slices.Contains(declared, g) {
			d := Diagnostic{
				Severity: "error", File: id, Message: fmt.Sprintf("the playbook has no param %q", g),
				Hint: builtins.Suggest(g, declared),
			}
			if place := places[g]; place.File != "" {
				d.File, d.Line = place.File, place.Line
			}
			if d.Hint == "" && len(declared) > 0 {
				d.Hint = "it has " + strings.Join(declared, ", ")
			}
			all = append(all, d)
		}
	}
	return all
}
