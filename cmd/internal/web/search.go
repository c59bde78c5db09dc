package web

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/web/tree"
)

const (
	shownSuggestions = 8
	maxResults       = 100
)

// search lists what has a name that matches the parameter q.
func (s *session) search(q url.Values) content {
	query := strings.TrimSpace(q.Get("q"))
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		found := s.lookUp(ctx, cs, query)
		head, list := heading{Title: "Search"}, table{Columns: []string{"Name", "Kind", "State"}, Empty: empty{
			Title: "Type a name into the search field",
			Text:  "Search finds stacks, services, tasks, nodes, jobs, routes, volumes and secrets by name.",
		}}
		if query != "" {
			head.Text = fmt.Sprintf("%s for “%s”.", cli.Counted(len(found.entries), "result"), query)
			list.Empty.Title = "No name matches"
		}
		if len(found.entries) > maxResults {
			head.Text += fmt.Sprintf(" These are the best %d: add a word to narrow them down.", maxResults)
		}
		var rows []row
		for _, e := range found.entries[:min(len(found.entries), maxResults)] {
			rows = append(rows, row{e.Kind + ":" + e.Name, []cell{
				{Text: e.Name, Address: e.Address}, {Text: e.Kind}, {State: e.State},
			}})
		}
		var missing *tree.Element
		if len(found.problems) > 0 {
			missing = notice{
				Tone: warn, Title: link{Text: "Some results may be missing"}, Text: found.problems,
			}.element("missing")
		}
		return pageOf(head.element(), missing, list.element("results", rows)), nil
	}
}

// find redirects to the only exact match of a search, unless the parameter "all" is set. Otherwise it lists them.
func (s *session) find(w http.ResponseWriter, r *http.Request) {
	if !r.URL.Query().Has("all") {
		if found := s.lookUpFor(r); found.exact == 1 {
			http.Redirect(w, r, found.entries[0].Address, http.StatusSeeOther)
			return
		}
	}
	s.page(w, r)
}

// suggest serves the best matches as a piece of HTML, for search.js.
func (s *session) suggest(w http.ResponseWriter, r *http.Request) {
	found := s.lookUpFor(r)
	var more link
	if len(found.entries) > shownSuggestions {
		more.Text = fmt.Sprintf("Show all %d results", len(found.entries))
		more.Address = "/search?" + url.Values{"q": {r.URL.Query().Get("q")}, "all": {"1"}}.Encode()
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	renderTemplate(w, "suggestions", struct {
		Results  []searchEntry
		More     link
		Problems []string
	}{found.entries[:min(len(found.entries), shownSuggestions)], more, found.problems})
}

// lookUpFor searches the newest state for the parameter q of a request. The page with the field keeps that current.
func (s *session) lookUpFor(r *http.Request) searchResults {
	defer s.watcher.addViewer()()
	cs := s.watcher.next(r.Context(), nil)
	if cs == nil { // the session has ended, or the client is gone
		return searchResults{}
	}
	return s.lookUp(r.Context(), cs, r.URL.Query().Get("q"))
}
