package web

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"

	"orch/cmd/internal/web/tree"
)

// rowsPerPage is how many rows a long table has on one page.
const rowsPerPage = 50

// pager leads to the pages before and after one of a long list.
type pager struct {
	Text           string // which entries this page has
	Previous, Next link
}

// element returns nil if there is only one page.
func (p pager) element(id string) *tree.Element {
	if p == (pager{}) {
		return nil
	}
	return element(id, "pager", p)
}

// paged returns the entries on the page whose number is the parameter key of a query.
func paged[T any](all []T, size int, q url.Values, key string) ([]T, pager) {
	if len(all) <= size {
		return all, pager{}
	}
	n, _ := strconv.Atoi(q.Get(key)) // anything else selects the first page
	last := (len(all) + size - 1) / size
	n = min(max(n, 1), last)
	to := func(text string, n int) link {
		if n < 1 || n > last {
			return link{}
		}
		next := url.Values{}
		maps.Copy(next, q)
		next.Set(key, strconv.Itoa(n))
		return link{text, "?" + next.Encode()}
	}
	start, end := (n-1)*size, min(n*size, len(all))
	text := fmt.Sprintf("%d to %d of %d", start+1, end, len(all))
	return all[start:end], pager{text, to("Previous", n-1), to("Next", n+1)}
}

// pagedTable returns a table with a row for each entry on the current page. Its id is the parameter for the page.
func pagedTable[T any](t table, id string, all []T, q url.Values, rowOf func(T) row) *tree.Element {
	shown, pages := paged(all, rowsPerPage, q, id)
	e := t.element(id, mapped(shown, rowOf))
	if p := pages.element("pages:" + id); p != nil {
		e.Items = append(e.Items, p)
	}
	return e
}

// firstOf returns the first n entries of a list, or all if showAll. If it leaves some out, the link leads to address.
func firstOf[T any](all []T, n int, showAll bool, address string) ([]T, link) {
	if showAll || len(all) <= n {
		return all, link{}
	}
	return all[:n], link{fmt.Sprintf("Show all %d", len(all)), address}
}

// urgentFirst sorts a list of more than n entries by urgency. A shorter one keeps its order, so that nothing jumps
// around.
func urgentFirst[T any](all []T, n int, toneOf func(T) tone) []T {
	if len(all) <= n {
		return all
	}
	return sortedByUrgency(all, toneOf)
}

// sortedByUrgency returns a copy of a list with the most urgent entries first.
func sortedByUrgency[T any](all []T, toneOf func(T) tone) []T {
	return slices.SortedStableFunc(slices.Values(all), func(a, b T) int {
		return urgency(toneOf(a)) - urgency(toneOf(b))
	})
}

// trueFirst compares two values for a sort that puts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
