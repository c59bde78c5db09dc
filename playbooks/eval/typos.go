package eval

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"go.starlark.net/syntax"
)

// maxTypos is how many unknown attributes one Eval reports.
const maxTypos = 5

// addErrorsAfterTypos completes the error of an evaluation that ended at an unknown
// attribute, such as health.tpc. It evaluates the playbook again with the attribute
// that was probably meant, and adds the other errors.
func addErrorsAfterTypos(ctx context.Context, o Options, err error) error {
	o.Print = nil
	var typos []Diagnostic
	for range maxTypos {
		all, ok := errors.AsType[*Error](err)
		if !ok || typoIn(all.Diagnostics) < 0 {
			break
		}
		d := all.Diagnostics[typoIn(all.Diagnostics)]
		typos = append(typos, d)
		o.meant = maps.Clone(o.meant)
		if o.meant == nil {
			o.meant = map[string]string{}
		}
		o.meant[d.Pos()] = d.attribute
		_, err = evalOnce(ctx, o)
	}
	if len(typos) == 0 {
		return err
	}
	if rest, ok := errors.AsType[*Error](err); ok {
		typos = append(typos, rest.Diagnostics...)
	}
	return newError(nil, typos)
}

// typoIn returns the index of the first unknown attribute, or -1.
func typoIn(all []Diagnostic) int {
	return slices.IndexFunc(all, func(d Diagnostic) bool { return d.attribute != "" && d.Line > 0 })
}

// correct replaces attributes by those that were meant, by position.
func correct(f *syntax.File, meant map[string]string) {
	if len(meant) == 0 {
		return
	}
	for _, dot := range nodesOf[*syntax.DotExpr](f) {
		dot.Name.Name = cmp.Or(meant[dot.Dot.String()], dot.Name.Name)
	}
}
