package web

import (
	"fmt"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/chart"
	"orch/cmd/internal/web/tree"
)

// The parts that views are made of. Their templates are in templates/parts.html.

// pageOf returns the content of a page. It is a grid: an item fills a row, unless it has a class "span-N" for N of 12
// columns. Items that are nil are left out, here and in the containers below.
func pageOf(items ...*tree.Element) *tree.Element { return element("main", "page", nil, items...) }

// group returns a plain container. The class "column" stacks its items, and "cards" fills rows with them.
func group(id, class string, items ...*tree.Element) *tree.Element {
	return element(id, "group", class, items...)
}

// heading is the top of a page.
type heading struct {
	Title   string
	State   badge  // zero: none
	Text    string // a sentence below the title, such as the reason for the state
	Facts   []fact
	Buttons []offered
}

// fact is a labeled value.
type fact struct {
	Label string
	Value cell
}

func (h heading) element() *tree.Element { return element("head", "heading", h) }

// notice is a state that needs a reader's attention, with what can be done about it.
type notice struct {
	Tone       tone
	Title      link
	Since      string // beside the title
	Text       []string
	Causes     []link      // the service and the node that are at fault
	Comparison *comparison // what the decision about a canary is based on
	Buttons    []offered
	// Consequences are shown inside the notice, and More leads to those that are left out.
	Consequences []notice
	More         link
}

// element returns nil for the zero value.
func (n notice) element(id string) *tree.Element {
	if n.Tone == "" {
		return nil
	}
	return element(id, "notice", n)
}

// failedPart stands in for a part of a page, such as "volumes", whose request has failed. It is nil without an error.
func failedPart(what string, err error) *tree.Element {
	if err == nil {
		return nil
	}
	title := link{Text: "The " + what + " can't be shown"}
	return notice{Tone: warn, Title: title, Text: []string{clients.Explain(err)}}.element("failed:" + what)
}

// card is a framed part of a page.
type card struct {
	Title string
	More  link // beside the title
	Class string
}

func (c card) element(id string, items ...*tree.Element) *tree.Element {
	return element(id, "card", c, items...)
}

// empty stands in for a list that has no entries.
type empty struct {
	Title, Text string
	Code        string // what creates the first entry
}

func (e empty) element(id string) *tree.Element { return element(id, "empty", e) }

// table is a card with rows. On a narrow screen each row becomes a block, so that no column is off screen.
type table struct {
	card
	Columns []string // the first one names the row; "" is a column of buttons
	Empty   empty
}

// row has a cell for each column. Its id is unique in its table.
type row struct {
	ID    string
	Cells []cell
}

// cell is a value. It shows those of its fields that are set.
type cell struct {
	State   badge
	Text    string
	Address string // makes Text a link
	IsCode  bool   // Text is an id, an image or the like
	Links   []link
	Bar     *bar
	Note    string // in small print, below the rest
	Buttons []offered
}

// IsEmpty reports whether the cell shows nothing.
func (c cell) IsEmpty() bool {
	return c.State.Text == "" && c.Text == "" && c.Note == "" && c.Bar == nil && len(c.Links)+len(c.Buttons) == 0
}

func (t table) element(id string, rows []row) *tree.Element {
	if len(rows) == 0 {
		return t.card.element(id, t.Empty.element(id+":empty"))
	}
	type labeled struct {
		Label string
		Value cell
	}
	items := make([]*tree.Element, len(rows))
	for i, r := range rows {
		cells := make([]labeled, len(r.Cells))
		for j, c := range r.Cells {
			cells[j] = labeled{t.Columns[j], c}
		}
		items[i] = element(id+":"+r.ID, "row", cells)
	}
	return t.card.element(id, element(id+":table", "table", t.Columns, items...))
}

// bar is a share of a total: of a resource, or of some work.
type bar struct {
	Part, Total float64
	Text        string // such as "1.2 of 4 GiB"
	IsProgress  bool   // being full is no problem
}

// Width returns the share as a percentage.
func (b bar) Width() string { return fmt.Sprintf("%.0f%%", 100*b.share()) }

// Tone returns the bar's color.
func (b bar) Tone() tone {
	switch {
	case b.IsProgress:
		return busy
	case b.share() >= 0.95:
		return bad
	case b.share() >= 0.85:
		return warn
	}
	return idle
}

func (b bar) share() float64 {
	if b.Total <= 0 {
		return 0
	}
	return min(max(b.Part/b.Total, 0), 1)
}

// chartOf returns a chart as a card. Its series have the classes "old" and "new" for versions, or none.
func chartOf(id string, s chart.Spec) *tree.Element { return element(id, "chart", chart.Draw(s)) }

// mapped returns what f makes of each entry.
func mapped[T, R any](all []T, f func(T) R) []R {
	made := make([]R, len(all))
	for i, entry := range all {
		made[i] = f(entry)
	}
	return made
}

// filtered returns the entries that are wanted, in a new slice.
func filtered[T any](all []T, isWanted func(T) bool) (wanted []T) {
	for _, entry := range all {
		if isWanted(entry) {
			wanted = append(wanted, entry)
		}
	}
	return wanted
}
