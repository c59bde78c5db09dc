package web

import (
	"fmt"
	"hash/fnv"
)

// button asks for an action, or leads to an address.
type button struct {
	Label   string
	Style   style
	Title   string            // says what it does, in a tooltip
	Address string            // if set, the button is a link, and Action and Fields say what that page is for
	Action  string            // see actionNamed
	Fields  map[string]string // of its form. "back" is the page that follows; by default it is the current one.
	Dialog  *question         // nil: it acts at once
}

// style is how a button looks. A page has one primary button at most, and each dangerous one has a question.
type style string

const (
	primary style = "primary"
	danger  style = "danger"
)

// question is the dialog that a button opens before it acts.
type question struct {
	Title   string
	Text    []string // paragraphs that say what will happen
	Inputs  []input
	Confirm string // the label of the button that acts
}

// input is a field of a question: an HTML input of its type.
type input struct {
	Name, Label, Type, Value string
	IsOptional               bool
}

// DialogID returns the id of the button's dialog. It depends on all that the button would do, so a dialog that is open
// closes if that changes.
func (b button) DialogID() string {
	h := fnv.New64a()
	fmt.Fprintf(h, "%q %q %q", b.Label, b.Action, b.Fields)
	return fmt.Sprintf("ask-%x", h.Sum64())
}
