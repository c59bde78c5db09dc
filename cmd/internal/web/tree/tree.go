// Package tree compares two versions of a part of a page, and returns what a browser has to change to get from one to
// the other. It is pure.
package tree

import (
	"slices"
	"strings"
)

// Items stands in Element.HTML for the element's items.
const Items = "<!--items-->"

// Element is an HTML element as a server renders it.
type Element struct {
	ID string // of the element; unique in the page
	// HTML is the element. If it has items, Items stands for them: it is the only content of an element with the id
	// ID-items.
	HTML  string
	Items []*Element
}

// Render returns the element with its items.
func (e *Element) Render() string {
	before, after, has := strings.Cut(e.HTML, Items)
	if !has {
		return e.HTML
	}
	var out strings.Builder
	out.WriteString(before)
	for _, item := range e.Items {
		out.WriteString(item.Render())
	}
	out.WriteString(after)
	return out.String()
}

// Patch is one change, by one of these ops:
//
//	set     replaces the element ID by HTML
//	remove  removes the element ID
//	put     puts HTML before the element Before in In; if Before is empty, at the end
//	move    moves the element ID there
type Patch struct {
	Op     string `json:"op"`
	ID     string `json:"id,omitempty"`
	HTML   string `json:"html,omitempty"`
	In     string `json:"in,omitempty"`
	Before string `json:"before,omitempty"`
}

// Diff returns the patches that turn old into new, to be applied in their order. Both have the same id. Their number
// depends on what has changed, not on the size of the elements.
func Diff(old, new *Element) []Patch {
	// Removals come first. An item that goes to an earlier container would otherwise be in the page twice, and its
	// removal would find the new one.
	var removals, others []Patch
	for _, p := range diff(old, new) {
		if p.Op == "remove" {
			removals = append(removals, p)
		} else {
			others = append(others, p)
		}
	}
	return append(removals, others...)
}

func diff(old, new *Element) []Patch {
	if old.HTML != new.HTML {
		return []Patch{{Op: "set", ID: old.ID, HTML: new.Render()}}
	}
	var all []Patch
	newByID := map[string]*Element{}
	for _, e := range new.Items {
		newByID[e.ID] = e
	}
	oldByID := map[string]*Element{}
	var order []string // of the items in the browser, as far as the patches go
	for _, e := range old.Items {
		oldByID[e.ID] = e
		if newByID[e.ID] == nil {
			all = append(all, Patch{Op: "remove", ID: e.ID})
		} else {
			order = append(order, e.ID)
		}
	}
	in := new.ID + "-items"
	for i, e := range new.Items {
		before := ""
		if i < len(order) {
			before = order[i]
		}
		switch known := oldByID[e.ID]; {
		case known == nil:
			all = append(all, Patch{Op: "put", In: in, Before: before, HTML: e.Render()})
			order = slices.Insert(order, i, e.ID)
		case before != e.ID:
			all = append(all, Patch{Op: "move", ID: e.ID, In: in, Before: before})
			at := slices.Index(order, e.ID)
			order = slices.Insert(slices.Delete(order, at, at+1), i, e.ID)
			all = append(all, diff(known, e)...)
		default:
			all = append(all, diff(known, e)...)
		}
	}
	return all
}
