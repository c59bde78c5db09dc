package builtins

import (
	"strings"
	"unicode/utf8"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"
)

// Text returns a value on one line as a playbook would write it: a service as the call
// that declares it, if Run.Explain recorded it. Services within other values are
// written by their names.
func Text(v starlark.Value) string { return piecesOf(v, 0).line() }

// Lines is like Text, but puts elements and arguments on lines of their own where the
// text would be longer than width characters.
func Lines(v starlark.Value, width int) string {
	var b strings.Builder
	piecesOf(v, 0).write(&b, 0, width)
	return b.String()
}

// piece is a part of a text. Between its start and its end it has parts, which are
// separated by commas.
type piece struct {
	start string
	parts []piece
	end   string
}

func (p piece) line() string {
	if len(p.parts) == 0 {
		return p.start + p.end
	}
	all := make([]string, len(p.parts))
	for i, part := range p.parts {
		all[i] = part.line()
	}
	return p.start + strings.Join(all, ", ") + p.end
}

const indentation = 4

func (p piece) write(b *strings.Builder, indent, width int) {
	line := p.line()
	if len(p.parts) == 0 || indent+utf8.RuneCountInString(line) <= width {
		b.WriteString(line)
		return
	}
	b.WriteString(p.start + "\n")
	for _, part := range p.parts {
		b.WriteString(strings.Repeat(" ", indent+indentation))
		part.write(b, indent+indentation, width)
		b.WriteString(",\n")
	}
	b.WriteString(strings.Repeat(" ", indent) + strings.TrimPrefix(p.end, ","))
}

// maxTextDepth is how many levels of values are written; a list may contain itself.
const maxTextDepth = 20

func piecesOf(v starlark.Value, depth int) piece {
	d := DeclarationOf(v)
	service, _ := v.(*Service)
	switch {
	case service != nil && (depth > 0 || d == nil):
		return piece{start: strings.ReplaceAll(service.spec.Name, "-", "_")}
	case d != nil:
		return d.pieces(depth)
	case depth > maxTextDepth:
		return piece{start: "..."}
	}
	switch v := v.(type) {
	case *starlark.List:
		return piece{"[", piecesIn(v, depth), "]"}
	case starlark.Tuple:
		if len(v) == 1 {
			return piece{"(", piecesIn(v, depth), ",)"}
		}
		return piece{"(", piecesIn(v, depth), ")"}
	case *starlark.Dict:
		all := piece{start: "{", end: "}"}
		for key, x := range v.Entries() {
			all.parts = append(all.parts, labelled(Text(key)+": ", x, depth))
		}
		return all
	case *starlark.Function:
		if depth > 0 && v.Name() != "lambda" {
			return piece{start: v.Name()}
		}
	case *starlarkstruct.Struct:
		all := piece{start: "struct(", end: ")"}
		for _, name := range v.AttrNames() {
			if x, err := v.Attr(name); err == nil {
				all.parts = append(all.parts, labelled(name+" = ", x, depth))
			}
		}
		return all
	}
	return piece{start: v.String()}
}

func piecesIn(all starlark.Iterable, depth int) []piece {
	var parts []piece
	for v := range starlark.Elements(all) {
		parts = append(parts, piecesOf(v, depth+1))
	}
	return parts
}

// labelled returns a value after its key or name.
func labelled(label string, v starlark.Value, depth int) piece {
	p := piecesOf(v, depth+1)
	p.start = label + p.start
	return p
}

// pieces returns the call with the arguments that were given, in the order of the
// parameters.
func (d *Declaration) pieces(depth int) piece {
	call := piece{start: d.Func.Name + "(", end: ")"}
	for i, p := range d.Func.Params {
		given, ok := d.Given[p.Name]
		switch {
		case !ok:
			continue
		case p.Position && i == len(call.parts): // all before it are given, too
			call.parts = append(call.parts, piecesOf(given.Value, depth+1))
		default:
			call.parts = append(call.parts, labelled(p.Name+" = ", given.Value, depth))
		}
	}
	for _, kw := range d.Rest {
		name, _ := starlark.AsString(kw[0])
		call.parts = append(call.parts, labelled(name+" = ", kw[1], depth))
	}
	return call
}
