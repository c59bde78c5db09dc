package analysis

import (
	"cmp"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/builtins"
)

// Kind is what a Completion or Symbol is.
type Kind string

// The kinds.
const (
	Function  Kind = "function"
	Variable  Kind = "variable"
	Parameter Kind = "parameter"
	Attribute Kind = "attribute"
	Module    Kind = "module"
	Value     Kind = "value"
	File      Kind = "file"
	Keyword   Kind = "keyword"
)

// Completion is something that may be typed at the cursor.
type Completion struct {
	Label  string
	Kind   Kind
	Insert string // what replaces Span
	Span   Span
	Detail string // its type or signature
	Doc    string // Markdown
	Rank   int    // lower ones come first
}

// These are the ranks of completions.
const (
	rankRequiredParam = -3
	rankChoice        = -2
	rankOptionalParam = -1
	rankVariable      = 0
	rankBuiltin       = 2
	rankStarlark      = 3 // len, range and other names without a table
	rankKeyword       = 4

	matchingTypeBonus = 5 // is subtracted for a name whose type the parameter accepts
)

// Completions returns what may be typed at an offset, the likeliest first. It isn't
// filtered by what is already typed.
func Completions(d *Doc, offset int) []Completion {
	c := d.cursorAt(offset)
	if c.inComment {
		return nil
	}
	var all []Completion
	switch {
	case c.at != nil && c.at.kind == quoted:
		all = c.texts()
	case c.dotted:
		all = c.attributes()
	default:
		all = append(append(c.keywords(), c.choices(`"`)...), c.names()...)
	}
	span := Span{offset, offset}
	if c.at != nil {
		span = c.at.Span
		if c.at.kind == quoted {
			span = c.at.inner()
		}
	}
	for i := range all {
		all[i].Span, all[i].Insert = span, cmp.Or(all[i].Insert, all[i].Label)
	}
	slices.SortStableFunc(all, func(a, b Completion) int { return a.Rank - b.Rank })
	return all
}

// innermost returns the call whose arguments the cursor is in. Lists around the cursor
// count as part of their argument.
func (c *cursor) innermost() *call {
	for i := len(c.calls) - 1; i >= 0; i-- {
		if c.calls[i].fn != nil || c.calls[i].load {
			return &c.calls[i]
		}
	}
	return nil
}

// table returns the function that is called, or nil.
func (c *cursor) table(in *call) *builtins.Func {
	if in == nil || in.fn == nil {
		return nil
	}
	return c.doc.valueOf(in.fn, c.offset, 0).fn
}

// param returns the parameter that the cursor gives a value for, or nil.
func (c *cursor) param() *builtins.Param {
	in := c.innermost()
	f := c.table(in)
	if f == nil {
		return nil
	}
	if i := argumentIndex(f, in); i >= 0 {
		return &f.Params[i]
	}
	return nil
}

// argumentIndex returns the index of the parameter of an argument, or -1.
func argumentIndex(f *builtins.Func, in *call) int {
	if in.keyword != "" {
		return slices.IndexFunc(f.Params, func(p builtins.Param) bool { return p.Name == in.keyword })
	}
	if in.arg < len(f.Params) && f.Params[in.arg].Position {
		return in.arg
	}
	return -1
}

// texts returns what may be in a string: the values of its parameter, or what a load
// statement may load.
func (c *cursor) texts() []Completion {
	in := c.innermost()
	if in == nil || !in.load {
		return c.choices("")
	}
	var all []Completion
	if c.doc.modules == nil {
		return nil
	}
	if in.arg == 0 {
		for _, ref := range c.doc.modules.Refs(c.doc) {
			all = append(all, Completion{Label: ref, Kind: File})
		}
		return all
	}
	if in.first == nil {
		return nil
	}
	ref := in.first.inner()
	loaded := c.doc.modules.Load(c.doc, c.doc.Text[ref.Start:ref.End])
	if loaded == nil {
		return nil
	}
	for _, v := range loaded.top.all {
		if v.from == nil && !strings.HasPrefix(v.id.Name, "_") {
			all = append(all, v.completion())
		}
	}
	return all
}

// choices returns the values of a parameter that has a fixed set of them.
func (c *cursor) choices(quote string) []Completion {
	p := c.param()
	if p == nil {
		return nil
	}
	var all []Completion
	for _, choice := range p.Kind.Choices {
		all = append(all, Completion{Label: quote + choice + quote, Kind: Value, Rank: rankChoice, Detail: p.Name})
	}
	isInString := quote == ""
	if p.Kind.Name == "bool" && !isInString {
		for _, b := range []string{"True", "False"} {
			all = append(all, Completion{Label: b, Kind: Value, Rank: rankChoice})
		}
	}
	return all
}

// keywords returns the parameters that may be given next.
func (c *cursor) keywords() []Completion {
	if len(c.calls) == 0 || !c.starts {
		return nil
	}
	in := &c.calls[len(c.calls)-1]
	f := c.table(in)
	if f == nil {
		return nil
	}
	var all []Completion
	for i, p := range f.Params {
		isGivenByPosition := p.Position && i < in.arg
		if isGivenByPosition || slices.Contains(in.given, p.Name) {
			continue
		}
		rank := rankOptionalParam
		if p.Default == "" {
			rank = rankRequiredParam
		}
		all = append(all, Completion{
			Label: p.Name, Insert: p.Name + " = ", Kind: Parameter, Detail: p.TypeAndDefault(), Doc: p.Doc, Rank: rank,
		})
	}
	return all
}

// attributes returns the names that may follow the dot before the cursor.
func (c *cursor) attributes() []Completion {
	if c.of == nil {
		return nil
	}
	of := c.doc.valueOf(c.of, c.offset, 0)
	var all []Completion
	for _, name := range attributes(of) {
		item := Completion{Label: name, Kind: Attribute}
		if a := attribute(of, name); a.fn != nil {
			item.Detail, item.Doc = a.fn.Returns, Markdown(a.fn)
			if a.fn.IsFunction() {
				item.Kind, item.Detail = Function, signature(a.fn)
			}
		}
		all = append(all, item)
	}
	return all
}

// names returns the variables and builtins that may be used. Those of the type that
// the parameter takes come first.
func (c *cursor) names() []Completion {
	wanted := ""
	if p := c.param(); p != nil {
		wanted = strings.TrimPrefix(p.Kind.Name, "list of ")
		wanted = strings.TrimSuffix(wanted, "s")
	}
	seen := map[string]bool{}
	var all []Completion
	add := func(item Completion, kind string) {
		if !seen[item.Label] {
			seen[item.Label] = true
			if wanted != "" && strings.TrimSuffix(kind, "s") == wanted {
				item.Rank -= matchingTypeBonus
			}
			all = append(all, item)
		}
	}
	for _, v := range c.doc.visible(c.offset) {
		if at := c.doc.offset(v.id.NamePos); at < c.start || at > c.offset { // not what this statement declares
			add(v.completion(), v.known(0).kind)
		}
	}
	for _, f := range builtins.Funcs {
		name, _, dotted := strings.Cut(f.Name, ".")
		if !builtins.Predeclared().Has(name) {
			continue // it belongs to a value, as r.traffic does
		}
		if dotted || !f.IsFunction() {
			add(Completion{Label: name, Kind: Module, Rank: rankBuiltin}, name)
		} else {
			item := Completion{Label: name, Kind: Function, Detail: signature(f), Doc: Markdown(f), Rank: rankBuiltin}
			add(item, f.Returns)
		}
	}
	for _, name := range slices.Concat(builtins.Predeclared().Keys(), starlark.Universe.Keys()) {
		add(Completion{Label: name, Kind: Function, Rank: rankStarlark}, "")
	}
	if len(c.calls) == 0 {
		for _, k := range keywords {
			add(Completion{Label: k, Kind: Keyword, Rank: rankKeyword}, "")
		}
	}
	return all
}

func (v variable) completion() Completion {
	item := Completion{Label: v.id.Name, Kind: Variable, Rank: rankVariable}
	switch known := v.known(0); {
	case known.kind == "function" && known.fn != nil:
		item.Kind = Function
		item.Detail = signature(known.fn)
		item.Doc = Markdown(known.fn)
	case v.param != nil:
		item.Kind, item.Detail = Parameter, known.kind
	default:
		item.Detail = known.kind
	}
	return item
}

// signature returns how a function is called, on one line.
func signature(f *builtins.Func) string {
	s := strings.ReplaceAll(strings.Join(strings.Fields(f.Signature()), " "), "( ", "(")
	return strings.ReplaceAll(s, ", )", ")")
}
