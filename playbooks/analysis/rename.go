package analysis

import (
	"fmt"
	"path/filepath"
	"strings"

	"orch/builtins"
	"orch/internal/lazyregexp"
)

var identifier = lazyregexp.New(`^[\pL_][\pL\pN_]*$`)

// Renamable returns the range of the name at an offset, or an error if it can't be
// renamed.
func Renamable(d *Doc, offset int) (Span, error) {
	c := d.cursorAt(offset)
	if c.at == nil || c.inComment {
		return Span{}, fmt.Errorf("there is no name here")
	}
	t, ok := d.targetAt(offset)
	switch {
	case !ok && c.at.kind == quoted:
		return Span{}, fmt.Errorf("there is no name here")
	case !ok:
		return Span{}, fmt.Errorf("%q isn't declared in a playbook", c.at.text)
	case t.doc.ReadOnly:
		return Span{}, fmt.Errorf("%q is declared in %s, which isn't part of this playbook",
			t.id.Name, filepath.Base(t.doc.Path))
	}
	if c.at.kind == quoted {
		return c.at.inner(), nil
	}
	return c.at.Span, nil
}

// Rename returns all places where the name at an offset must be replaced, or an error
// if the playbook would change its meaning. others are as in References.
func Rename(d *Doc, offset int, name string, others []*Doc) ([]Place, error) {
	if _, err := Renamable(d, offset); err != nil {
		return nil, err
	}
	switch {
	case !identifier.MatchString(name) || isReserved(name):
		return nil, fmt.Errorf("%q is not a name: use letters, digits and _", name)
	case builtins.Predeclared().Has(name):
		return nil, fmt.Errorf("%q is a builtin", name)
	}
	t, _ := d.targetAt(offset) // Renamable has checked it
	for _, o := range append([]*Doc{d, t.doc}, others...) {
		// The tree lacks broken statements, so a use in one would keep the old name.
		mayHideUse := o.broken && strings.Contains(o.Text, t.id.Name)
		if mayHideUse && (o.Path == t.doc.Path || LoadOf(o, t.doc.Path) > 0) {
			return nil, fmt.Errorf("%s has syntax errors: fix them first", filepath.Base(o.Path))
		}
	}
	all := References(d, offset, others)
	for _, p := range all {
		if v, taken := p.Doc.lookup(name, p.Span.Start); taken {
			return nil, fmt.Errorf("%s already has a %q, in line %d",
				filepath.Base(p.Doc.Path), name, v.id.NamePos.Line)
		}
	}
	return all, nil
}
